using System.Globalization;
using Bft.Cli.Clusters;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Cli.Committees;

/// <summary>Makes a change of committee from the options of `bft committee propose`.</summary>
internal static class Proposals
{
    /// <exception cref="CommandException">An option is wrong, or the change would be invalid.</exception>
    public static CommitteeChange Make(ClusterFile cluster, int[] removed, string[] added, string[] rotated)
    {
        CommitteeChangeBuilder change = new(cluster);
        string option = "--remove: ";
        try
        {
            Array.ForEach(removed, change.Remove);
            option = "--rotate: ";
            foreach ((int index, PublicKey key) in rotated.Select(Rotation))
            {
                change.Rotate(index, key);
            }

            option = "--add: ";
            Array.ForEach(added, given => Add(change, cluster, given));
            option = "";
            return change.Build();
        }
        catch (CommitteeException wrong)
        {
            throw Usage(option + wrong.Message);
        }
    }

    private static void Add(CommitteeChangeBuilder change, ClusterFile cluster, string given)
    {
        string path = given.Length == 0 ? throw Usage("--add is empty, but must be a path.")
            : Directory.Exists(given) ? Path.Combine(given, ClusterFolder.WitnessFileName)
            : given;
        WitnessEntry entry = EntryFile.LoadWitness(path, 0);
        WitnessEntry? listed = cluster.Rules.Witnesses.ListedOf(change.Add(entry).Index);
        if (listed is null ? entry is not { Socket: null, NextPin: null } : listed.Address != entry.Address || !listed.Accepts(entry.Pin))
        {
            Session.Warn(listed is null
                ? $"warning: 'unix' and 'nextPin' in {path} are not used. Add them to the witness's entry under 'followers'."
                : $"warning: the address and pin in {path} are not used, because cluster.yaml lists others for this witness.");
        }
    }

    private static (int Index, PublicKey Key) Rotation(string value) =>
        value.Split('=', 2) is [var number, var digits] && int.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out int index)
        && HexText.Parse(digits, PublicKey.Length) is { } key
            ? (index, new PublicKey(key))
            : throw Usage("--rotate needs INDEX=KEY, with the 64 hexadecimal digits that `bft witness rotate` printed.");

    private static CommandException Usage(string message) => new(ExitCode.Usage, message);
}
