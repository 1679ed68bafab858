using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>The last mail of each stream that was acknowledged over HTTP. Callers must hold the state's lock.</summary>
/// <remarks>The inbox's cursor is on one process's disk, so a standby needs this to pass over what another has finished.</remarks>
internal sealed class InboxProgress(StateStore state, string kind = "inbox")
{
    /// <summary>The stream that has been quiet for longest is forgotten, so a standby may repeat its mail.</summary>
    private const int StreamsMax = 4096;

    private readonly OrderedDictionary<StreamId, MessagePosition> _last = []; // bound: StreamsMax
    private readonly ValueKind<string> _kind = new(kind, StateJson.Default.String);

    public void Load() => state.Load(_kind, (_, text) =>
    {
        MessagePosition last = MessagePosition.TryParse(text, out MessagePosition saved)
            ? saved
            : throw new FormatException("It is no position.");
        _last[last.Stream] = last;
    });

    public bool Covers(MessagePosition mail) => _last.TryGetValue(mail.Stream, out MessagePosition last)
        && (mail.Sequence < last.Sequence || (mail.Sequence == last.Sequence && mail.Index <= last.Index));

    /// <summary>Completes when every later start knows of the acknowledgement.</summary>
    public Task SaveAsync(MessagePosition mail)
    {
        if (!_last.Remove(mail.Stream) && _last.Count >= StreamsMax)
        {
            state.Delete(_kind, _last.GetAt(0).Key.ToString());
            _last.RemoveAt(0);
        }

        _last.Add(mail.Stream, mail);
        state.Put(_kind, mail.Stream.ToString(), mail.ToString());
        return state.SaveAsync();
    }
}
