using Bft.Bench.Commands;

namespace Bft.Bench.Tests.Commands;

public sealed class PriceTextTests
{
    [Theory]
    [InlineData("0", 0)]
    [InlineData("0.02", 2e-11)]
    [InlineData("2e-2/gb", 2e-11)]
    [InlineData("6 / TB", 6e-12)]
    [InlineData("1.073741824/GiB", 1e-9)]
    public void A_price_of_bytes_is_for_a_GB_unless_it_names_a_unit(string text, double perByte) =>
        Assert.Equal(perByte, PriceText.PerByte(text) ?? -1, 1e-20);

    [Theory]
    [InlineData("0.005", 5e-6)]
    [InlineData("0.05/10000", 5e-6)]
    [InlineData("5/1,000,000", 5e-6)]
    public void A_price_of_requests_is_for_a_thousand_unless_it_names_a_count(string text, double perRequest) =>
        Assert.Equal(perRequest, PriceText.PerRequest(text) ?? -1, 1e-15);

    [Theory]
    [InlineData("")]
    [InlineData("-1")]
    [InlineData("NaN")]
    [InlineData("Infinity")]
    [InlineData("1e10")]
    [InlineData("1e999")]
    [InlineData("0,023")]
    [InlineData("$0.02")]
    [InlineData("1/")]
    [InlineData("1/0")]
    [InlineData("1/month")]
    [InlineData("1/GB/month")]
    public void Other_text_is_not_a_price(string text) =>
        Assert.Equal((null, null), (PriceText.PerByte(text), PriceText.PerRequest(text)));

    [Fact]
    public void Units_of_bytes_and_of_requests_are_not_mixed_up() =>
        Assert.Equal((null, null), (PriceText.PerByte("1/1000"), PriceText.PerRequest("1/GB")));
}
