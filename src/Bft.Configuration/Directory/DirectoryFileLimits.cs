using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Bft.Configuration;

/// <summary>Refuses a file that no organisation could hold, before its tree of YAML takes a hundred times its size.</summary>
internal static class DirectoryFileLimits
{
    /// <summary>This allows the most clients and topics that an organisation can have, with short lists.</summary>
    private const int ValuesMax = 20 * Organisation.EntriesMax;

    // The stream, the document and the file's own mapping enclose a section, and an entry encloses a list of names.
    private const int SectionDepth = 4;
    private const int ListDepth = SectionDepth + 2;

    /// <exception cref="ClusterFileException">The file exceeds a limit. Nothing after that place is read.</exception>
    public static void Check(TextReader text, string file)
    {
        Parser parser = new(text);
        Stack<int> room = []; // how many more nodes each open collection may have
        int values = 0;
        while (room.Count <= StrictYaml.DepthMax && TryRead(parser) is { } node)
        {
            if (node is NodeEvent)
            {
                room.Push(room.Pop() - 1);
                if (WhyTooLarge(room, ++values) is { } problem)
                {
                    throw new ClusterFileException(file, (int)node.Start.Line, problem);
                }
            }

            if (node.NestingIncrease > 0)
            {
                room.Push(RoomIn(node, depth: room.Count + 1));
            }
            else if (node.NestingIncrease < 0)
            {
                room.Pop();
            }
        }
    }

    private static int RoomIn(ParsingEvent start, int depth) => depth switch
    {
        SectionDepth => start is MappingStart ? 2 * Organisation.EntriesMax : Organisation.EntriesMax,
        ListDepth => DirectoryCodec.NamesMax,
        _ => int.MaxValue,
    };

    private static string? WhyTooLarge(Stack<int> room, int values) =>
        values > ValuesMax ? $"the file has more than {ValuesMax} values. Shorten its lists with *@ORGANISATION."
        : room.Peek() >= 0 ? null
        : room.Count == ListDepth ? $"a list can name at most {DirectoryCodec.NamesMax} clients. Use *@ORGANISATION for more."
        : $"this section has more than {Organisation.EntriesMax} entries, the maximum of clientsMax and topicsMax.";

    /// <summary>Returns null at the end, and at invalid YAML, which <see cref="StrictYaml"/> explains afterwards.</summary>
    private static ParsingEvent? TryRead(Parser parser)
    {
        try
        {
            return parser.MoveNext() ? parser.Current : null;
        }
        catch (Exception error) when (error is YamlException || StrictYaml.IsParserFailure(error))
        {
            return null;
        }
    }
}
