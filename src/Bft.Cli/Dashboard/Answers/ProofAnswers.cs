namespace Bft.Cli.Dashboard.Answers;

internal sealed record EvidenceAnswer(int Answering, IEnumerable<string> FaultyClients, IEnumerable<EvidenceRow> Evidence)
    : Answer;

/// <summary>Each of the rows has a label, and what the two signed statements say under it.</summary>
internal sealed record EvidenceRow(string Sentence, int? Witness, bool IsKeyRetired, string Offender, IEnumerable<string[]> Rows);

internal sealed record EvidenceVerdictAnswer(string Verdict, string Text, EvidenceRow? Evidence) : Answer;

/// <summary>The verdict on an export or on receipts. Only valid receipts have their messages shown.</summary>
internal sealed record ProofVerdictAnswer(
    string Verdict, string Text, EvidenceRow? Evidence, IEnumerable<string> Details, IEnumerable<MessageRow>? Messages)
    : Answer;
