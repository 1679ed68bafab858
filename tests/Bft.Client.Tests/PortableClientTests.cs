using Bft.Client.Tests.Publishing;
using Bft.Client.Tests.Subscribing;
using Bft.Storage.Tests;

namespace Bft.Client.Tests;

[Trait("Platform", "Linux")]
[Trait("Category", "Long")]
public sealed class PortableClientTests
{
    [Fact]
    public Task Journals_cursors_and_receipt_files_work_on_the_portable_implementation() =>
        PortableRun.AssertPassesAsync(
            typeof(JournalTests), typeof(PublisherJournalTests), typeof(CursorStoreTests), typeof(ReceiptTests));
}
