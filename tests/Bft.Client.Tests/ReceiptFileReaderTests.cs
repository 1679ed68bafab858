namespace Bft.Client.Tests;

public sealed class ReceiptFileReaderTests
{
    [Theory]
    [InlineData(0u)]
    [InlineData(0x7fff_ffffu)]
    [InlineData(0xffff_ffffu)] // below 0 as a signed number
    public void A_length_that_no_receipt_has_is_damage(uint length)
    {
        using MemoryStream file = new([.. BitConverter.GetBytes(length), .. new byte[100]]);

        InvalidDataException refused = Assert.Throws<InvalidDataException>(() => new ReceiptFileReader(file).Next());

        Assert.Contains("not a receipt", refused.Message, StringComparison.Ordinal);
    }
}
