namespace Bft.Testing;

/// <summary>Some tests start their own assembly as a second process, which then plays a part and runs no tests.</summary>
public static class TestParty
{
    public const string Option = "--party";
}
