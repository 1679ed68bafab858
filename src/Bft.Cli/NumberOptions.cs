using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli;

/// <summary>Makes numeric options accept the same spellings as cluster.yaml.</summary>
internal static class NumberOptions
{
    private const long MiB = 1024 * 1024;

    /// <summary>Gives a parser to each numeric option of the command and its subcommands, unless it has its own.</summary>
    /// <remarks>All accept separators, as in 1_000. Values that the help calls MIB or DAYS may have another unit.</remarks>
    public static void AddParsers(Command command)
    {
        foreach (Option option in command.Options)
        {
            switch (option)
            {
                case Option<int> one:
                    one.CustomParser ??= result => Int32(option, result.Tokens[0], result) ?? 0;
                    break;
                case Option<int?> one:
                    one.CustomParser ??= result => Int32(option, result.Tokens[0], result);
                    break;
                case Option<int[]> many:
                    many.CustomParser ??= result => [.. result.Tokens.Select(token => Int32(option, token, result) ?? 0)];
                    break;
                case Option<long?> one:
                    one.CustomParser ??= result => Whole(option, result.Tokens[0].Value) ?? Refuse<long>(option, result.Tokens[0], result);
                    break;
                case Option<double?> one:
                    one.CustomParser ??= result => Real(option, result.Tokens[0].Value) ?? Refuse<double>(option, result.Tokens[0], result);
                    break;
            }
        }

        foreach (Command subcommand in command.Subcommands)
        {
            AddParsers(subcommand);
        }
    }

    /// <summary>Reads a number of bytes, such as 100 or 16KiB. Returns null for other text.</summary>
    public static long? Bytes(string text) => Quantity.Bytes(text);

    private static int? Int32(Option option, Token token, ArgumentResult result) =>
        Whole(option, token.Value) is >= int.MinValue and <= int.MaxValue and long number
            ? (int)number
            : Refuse<int>(option, token, result);

    private static long? Whole(Option option, string text)
    {
        long? number = long.TryParse(text, CultureInfo.InvariantCulture, out long plain) ? plain : Quantity.Count(text);
        return number is null && option.HelpName == "MIB" && Quantity.Bytes(Quantity.WithoutPerSecond(text)) is { } bytes
            ? (long)decimal.Ceiling((decimal)bytes / MiB)
            : number;
    }

    private static double? Real(Option option, string text) =>
        HasDecimalComma(text) ? null
        : double.TryParse(text, CultureInfo.InvariantCulture, out double plain) ? plain
        : Quantity.Count(text) ?? (option.HelpName == "DAYS" ? Quantity.Duration(text)?.TotalDays : null);

    /// <summary>The framework skips every comma, so it would read 1,5 as 15 and 0,125 as 125.</summary>
    private static bool HasDecimalComma(string text) =>
        text.Split(',') is [var first, .., var last] && (first == "0" || last.TakeWhile(char.IsAsciiDigit).Count() != 3);

    private static T? Refuse<T>(Option option, Token token, ArgumentResult result)
        where T : struct
    {
        string text = PlainText.Escape(token.Value);
        result.AddError(text.Length > 0 && text.All(char.IsAsciiDigit)
            ? $"{option.Name}: {text} is too large."
            : $"{option.Name} takes a number, not '{text}'.");
        return null;
    }
}
