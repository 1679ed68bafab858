namespace Bft.Gateway.Amqp;

/// <summary>Writes the declarations of a virtual host, and restores it from its saved values.</summary>
internal static class SavedTopology
{
    public static void Write(BinaryWriter writer, Exchange exchange)
    {
        writer.Write(exchange.Name);
        writer.Write((byte)exchange.Settings.Type);
        writer.Write(exchange.Settings.IsDurable);
        writer.Write(exchange.Settings.IsAutoDelete);
        writer.Write(exchange.Settings.IsInternal);
        writer.WriteOptional(exchange.Settings.Alternate);
        if (exchange.Settings.IsAlternateOfPolicy)
        {
            writer.Write(true);
        }
    }

    public static void Write(BinaryWriter writer, MessageQueue queue)
    {
        writer.Write(queue.Name);
        writer.Write(queue.Settings.IsAutoDelete);
        writer.Write(queue.Settings.Arguments.Bytes.Span);
    }

    public static void Write(BinaryWriter writer, Binding binding)
    {
        writer.Write(binding.Source.Number);
        writer.Write(binding.Destination.Number);
        writer.Write(binding.Key);
        writer.Write(binding.Arguments.Bytes.Span);
    }

    /// <exception cref="FormatException">A value is damaged.</exception>
    public static void Restore(VirtualHost host)
    {
        ILookup<SavedKind, (long[] Numbers, byte[] Value)> saved = host.Saved.Load();
        Dictionary<long, Declaration> declared =
            host.Topology.Exchanges.ToDictionary(one => one.Number, Declaration (one) => one);
        Each(SavedKind.Stream, (number, reader) => host.Streams.Restore(number, reader));
        Each(SavedKind.LargeBody, host.LargeBodies.Restore);
        Each(SavedKind.Exchange, (number, reader) =>
        {
            Exchange exchange = new(number, reader.ReadString(), new(
                (ExchangeType)reader.ReadByte(), IsDurable: reader.ReadBoolean(), IsAutoDelete: reader.ReadBoolean(),
                IsInternal: reader.ReadBoolean(), Alternate: reader.ReadOptional())
            {
                IsAlternateOfPolicy = !reader.IsAtEnd() && reader.ReadBoolean(),
            });
            host.Topology.Add((Exchange)(declared[number] = exchange), isRestored: true);
        });
        Each(SavedKind.Queue, (number, reader) => host.Topology.Add(ReadQueue(number, reader), isRestored: true));
        Each(SavedKind.DeletedQueue, (number, reader) => host.Topology.AddDeleted(ReadQueue(number, reader), isRestored: true));
        Each(SavedKind.Binding, (number, reader) => host.Topology.Add(
            new Binding(
                number, (Exchange)declared[reader.ReadInt64()], declared[reader.ReadInt64()], reader.ReadString(),
                new(reader.ReadRest())),
            isRestored: true));
        foreach ((long[] numbers, byte[] page) in saved[SavedKind.Page].OrderBy(page => page.Numbers[^1]))
        {
            if (numbers is not [long number, long priority, long pageNumber]
                || declared.GetValueOrDefault(number) is not MessageQueue queue)
            {
                throw new FormatException("A saved page belongs to no queue.");
            }

            if (!host.Saved.IsClean)
            {
                // The deliveries of the last moment were not saved. The start's snapshot keeps these marks.
                PageCodec.MarkRedelivered(page);
            }

            MessageStore store = priority switch
            {
                DeadLetters.Priority => queue.DeadLetters.Store,
                DelayedJobs.LaterPriority => queue.Delayed.Later,
                DelayedJobs.DuePriority => queue.Delayed.Due,
                _ => queue.Store,
            };
            store.Restore((int)priority, pageNumber, page);
        }

        foreach (MessageQueue deleted in host.Topology.DeletedQueues)
        {
            // Release 0.3.0 saved the dead letters of a deleted queue as its messages, with their causes as priorities.
            while (deleted.Store.Peek() is { } letter)
            {
                deleted.DeadLetters.Add(letter, (DeathCause)letter.Page.Lane.Priority);
            }

            host.Schedule(deleted);
        }

        MessageQueue ReadQueue(long number, BinaryReader reader)
        {
            MessageQueue queue =
                new(host, number, reader.ReadString(), new(true, reader.ReadBoolean(), new(reader.ReadRest())), null);
            declared[number] = queue;
            return queue;
        }

        void Each(SavedKind kind, Action<long, BinaryReader> restore)
        {
            foreach ((long[] numbers, byte[] value) in saved[kind].OrderBy(one => one.Numbers.FirstOrDefault()))
            {
                _ = Binary.Read(value, reader =>
                {
                    restore(numbers.FirstOrDefault(), reader);
                    return true;
                });
            }
        }
    }
}
