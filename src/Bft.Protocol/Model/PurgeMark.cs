namespace Bft.Protocol.Model;

/// <summary>X1: all streams of a topic are deleted whose incarnation counter is at most this one.</summary>
internal readonly record struct PurgeMark(Topic Topic, ulong Counter);
