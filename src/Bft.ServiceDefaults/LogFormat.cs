// This type was released in this namespace, and Bft.Node forwards it here.
namespace Bft.Node;

/// <summary>How a witness or a gateway writes the lines of its log.</summary>
internal enum LogFormat
{
    /// <summary>A sentence per event, for programs such as systemd's journal that add the time themselves.</summary>
    Text,

    /// <summary>A sentence per event, after the time in UTC.</summary>
    DatedText,

    /// <summary>A JSON object per event, with its time, level, event id, message and values.</summary>
    Json,
}
