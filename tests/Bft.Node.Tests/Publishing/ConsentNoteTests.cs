using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Node.Tests.Publishing;

public sealed class ConsentNoteTests
{
    [Fact]
    public void A2_a_stored_note_is_written_again_with_the_same_bytes()
    {
        AdminPart stored = AdminPart.OfNote(AdminPart.ConsentNote) with { Bytes = 3, Records = [new(new TopicPurge("acme/*"), 77)] };

        ConsentNote note = ConsentNote.From(stored);

        Assert.Equal(new Epoch(3), note.Epoch);
        Assert.Equal([new ConsentReach("acme/*", 77)], note.Reaches);
        Assert.Equal(stored.Encode(), note.ToPart().Encode());
    }
}
