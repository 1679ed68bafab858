using System.Text;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Configuration;
using Bft.Protocol.Bodies;

namespace Bft.Cli.Proofs;

/// <summary>The output of `bft verify`. The exit code is the verdict, so a reader that leaves early must not end the check.</summary>
internal sealed class ShownProof : IDisposable
{
    private readonly StandardRecords _output = new(isDurable: false);
    private readonly Session _session;
    private readonly MessageWriter? _writer;
    private readonly bool _isText;
    private bool _isClosed;

    /// <param name="session">The command.</param>
    /// <param name="cluster">Names the publishers.</param>
    /// <param name="format">How to print the messages, or null if they are not printed.</param>
    public ShownProof(Session session, ClusterFile cluster, MessageFormat? format)
    {
        _session = session;
        _isText = format == MessageFormat.Text;
        _writer = format is { } chosen ? new MessageWriter(_output, chosen, cluster) { LabelsOrder = true } : null;
    }

    public bool PrintsMessages => _writer is not null;

    public void Write(IEnumerable<ShownMessage> messages)
    {
        if (_writer is null)
        {
            return;
        }

        WhileOpen(() =>
        {
            foreach (ShownMessage message in messages)
            {
                _writer.Write(_isText ? InWords(message) : message);
            }

            _writer.Flush();
        });
    }

    /// <summary>The report goes to standard error if the messages have taken standard output.</summary>
    public void Report(Action<Action<TerminalText>> report)
    {
        if (PrintsMessages && !_session.IsJson)
        {
            report(_session.Note);
        }
        else
        {
            WhileOpen(() => report(_session.Say));
        }
    }

    public void Dispose()
    {
        _writer?.Dispose();
        _output.Dispose();
    }

    /// <summary>A change of the directory is binary, so its records are described instead.</summary>
    private static ShownMessage InWords(ShownMessage message)
    {
        if (message.Header.Topic != ClusterDirectory.Topic
            || DirectoryChange.Parse(message.Header.Cluster, message.Message.Payload.Span) is not { } change)
        {
            return message;
        }

        string text = string.Join(". ", change.Records.Select(record => record.Entry.Describe()));
        return message with { Content = new DecodedMessage(new Message(Encoding.UTF8.GetBytes(text)), DecodeError.None) };
    }

    private void WhileOpen(Action write)
    {
        try
        {
            if (!_isClosed)
            {
                write();
            }
        }
        catch (ClosedOutputException)
        {
            _isClosed = true;
        }
    }
}
