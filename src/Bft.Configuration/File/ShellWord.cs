namespace Bft.Configuration;

/// <summary>Quotes a name for a command that an error tells its reader to run.</summary>
internal static class ShellWord
{
    public static string Of(string name) =>
        name.All(letter => char.IsLetterOrDigit(letter) || "/._-+:=,@%".Contains(letter, StringComparison.Ordinal))
            ? name
            : $"'{name.Replace("'", @"'\''", StringComparison.Ordinal)}'";
}
