using Bft.Configuration;

namespace Bft.Client.Tests;

public sealed class ParallelAdminTests : DirectoryCluster
{
    [Fact]
    public async Task D10_grants_and_removals_that_began_from_one_list_are_all_in_force()
    {
        await ChangeAsync(edit =>
        {
            foreach (char name in "abcd")
            {
                edit.AddClient(EntryOf(Connect(), $"{name}@acme"));
            }

            edit.SetTopic(new DirectoryTopic("acme/t", [], ["a", "b"]));
        });
        BftClient[] admins = [Acme, Acme, Connect(Acme), Connect(Acme)];
        DirectoryEdit[] edits = await Task.WhenAll(admins.Select(admin => admin.Directory.EditAsync(Token)));
        edits[0].RemoveClient("a");
        edits[1].SetTopic(new DirectoryTopic("acme/t", [], ["a"]));
        edits[2].SetTopic(new DirectoryTopic("acme/t", [], ["a", "b", "c"]));
        edits[3].SetTopic(new DirectoryTopic("acme/t", [], ["a", "b", "d"]));

        await Task.WhenAll(admins.Zip(edits, (admin, edit) => admin.Directory.ApplyAsync(edit, Token)));

        Assert.Equal(["c@acme", "d@acme"], Assert.Single((await Globex.Directory.RefreshAsync(Token)).Directory.Topics).Readers);
    }

    [Fact]
    public async Task D10_a_lease_holds_up_only_its_own_organisation_and_is_lost_in_a_restart()
    {
        await using AdminLease lease = new(Acme.Committees);
        await UntilAsync(async () => await lease.TryAcquireAsync(Token) && await lease.IsHeldAsync(Token));
        await AddAsync("bob@globex");
        await using (AdminLease rival = new(Acme.Committees))
        {
            Assert.False(await rival.TryAcquireAsync(Token));
        }

        await RestartAsync();
        await UntilAsync(async () => (await Acme.GetStatusAsync(Token)).All(one => one.Status is not null));

        Assert.False(await lease.IsHeldAsync(Token));
    }
}
