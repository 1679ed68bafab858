using Bft.Node;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A witness's fetch from a peer: of what is missing, or of what is damaged.</summary>
internal sealed class FetchTask
{
    private readonly IFetchValidator _validator;

    public FetchTask(FetchOrder order, CatchUpValidator validator) => (Order, _validator, Ended) = (order, validator, new FetchEndedInput(order) { Fetch = order });

    public FetchTask(RepairOrder order, RepairValidator validator) => (Order, _validator, Ended) = (order, validator, new RepairEndedInput(order));

    public object Order { get; }

    public FetchFrame Request => _validator.Request;

    /// <summary>What the core is told at the end.</summary>
    public CoreInput Ended { get; }

    public long Since { get; set; }

    /// <summary>The witness's ticks since it began.</summary>
    public int Ticks { get; set; }

    public bool IsAbandoned { get; set; }

    public bool IsComplete => _validator.IsComplete;

    public ValidatedFrame Take(IFetchReply reply) => _validator.Take(reply);
}
