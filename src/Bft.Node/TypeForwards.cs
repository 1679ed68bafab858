// Programs that were compiled against a release look for this type in this assembly.
[assembly: System.Runtime.CompilerServices.TypeForwardedTo(typeof(Bft.Node.LogFormat))]
