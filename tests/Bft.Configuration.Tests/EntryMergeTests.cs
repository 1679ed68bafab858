namespace Bft.Configuration.Tests;

public sealed class EntryMergeTests
{
    [Theory]
    [InlineData("a", "ab", "ac", "abc")]
    [InlineData("abc", "bc", "ac", "c")]
    [InlineData("ab", "bx", "ay", "xy")]
    [InlineData("abc", "bc", "c", "c")]
    [InlineData("a", "b", "bc", "bc")]
    public void D10_changes_of_different_names_are_merged(string before, string ours, string theirs, string merged) =>
        Assert.Equal(merged, string.Concat(EntryMerge.Of(Topic(before), Topic(ours)!, Topic(theirs)).Readers.Order()));

    [Theory]
    [InlineData("a", "b", "c")]
    [InlineData("a", "ab", null)]
    [InlineData(null, "a", "b")]
    public void D10_two_replacements_or_additions_conflict_and_so_does_a_removal(string? before, string ours, string? theirs) =>
        Assert.Throws<DirectoryException>(() => EntryMerge.Of(Topic(before), Topic(ours)!, Topic(theirs)));

    [Fact]
    public void D10_a_list_that_is_given_whole_is_not_merged() =>
        Assert.Throws<DirectoryException>(() => EntryMerge.Of(Topic("a"), Topic("ab")!, Topic("ac"), EntryLists.Readers));

    [Fact]
    public void A_change_that_replaces_one_list_is_still_merged_in_the_other() =>
        Assert.Equal(["a", "b", "c"], EntryMerge.Of(Topic("a"), Topic("ab")!, Topic("ac"), EntryLists.Writers).Readers.Order());

    [Fact]
    public void D10_a_setting_conflicts_only_with_another_value_for_it()
    {
        DirectoryTopic before = Topic("a")!, theirs = before with { RetainBytes = 1 };

        Assert.Equal(1, EntryMerge.Of(before, Topic("ab")!, theirs).RetainBytes);
        Assert.Throws<DirectoryException>(() => EntryMerge.Of(before, before with { RetainBytes = 2 }, theirs));
    }

    private static DirectoryTopic? Topic(string? readers) =>
        readers is null ? null : new("t", [], [.. readers.Select(name => name.ToString())]);
}
