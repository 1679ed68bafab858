using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Makes the values that a fake <see cref="IPublisher"/> or <see cref="ISubscription"/> returns in tests.</summary>
/// <remarks>
/// Each value is the first batch of a new stream. It is signed by keys that are thrown away, so its receipt does not
/// verify against any real cluster. No network or disk is used.
/// </remarks>
public static class BftModelFactory
{
    /// <summary>Makes the delivery of one text message.</summary>
    /// <exception cref="ArgumentException">The topic or the text is invalid.</exception>
    public static Delivery Delivery(string topic, string text, bool isRedelivery = false) =>
        Delivery(topic, ClientExtensions.MessageOf(text), isRedelivery);

    /// <summary>Makes the delivery of one message.</summary>
    /// <exception cref="ArgumentException">The topic or the message is invalid.</exception>
    public static Delivery Delivery(string topic, Message message, bool isRedelivery = false) =>
        DeliveredBatch(topic, [message], isRedelivery)[0];

    /// <summary>Makes a delivered batch.</summary>
    /// <exception cref="ArgumentException">The topic or a message is invalid, or the messages do not fit one batch.</exception>
    public static DeliveredBatch DeliveredBatch(string topic, IEnumerable<Message> messages, bool isRedelivery = false) =>
        new(ThrowawayCluster.Certify(new Topic(topic), messages), firstPosition: 0, isRedelivery, ClusterLimits.Default);

    /// <summary>Makes the result of <see cref="IPublisher.PublishAsync"/>.</summary>
    /// <exception cref="ArgumentException">The topic or the message is invalid.</exception>
    public static PublishedMessage PublishedMessage(string topic, Message message)
    {
        ReceivedBatch made = ThrowawayCluster.Certify(new Topic(topic), [message]);
        return new PublishedMessage(
            new CertifiedBatch(made.Batch, hasBody: true, made.Range.Certificate, made.Range.Statements, ClusterLimits.Default), Position: 0);
    }

    /// <summary>Makes the result of <see cref="IPublisher.SendAsync"/> for a message that is already certified.</summary>
    /// <exception cref="ArgumentException">The topic or the message is invalid.</exception>
    public static PublishTicket PublishTicket(string topic, Message message) =>
        PublishTicket(Task.FromResult(PublishedMessage(topic, message).Batch));

    /// <summary>Makes a ticket that completes or fails when the given task does.</summary>
    public static PublishTicket PublishTicket(Task<CertifiedBatch> certified)
    {
        ArgumentNullException.ThrowIfNull(certified);
        return new PublishTicket(certified, position: 0);
    }
}
