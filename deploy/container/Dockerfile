# The image of bft. docs/kubernetes.md explains it. Build it from the root of the repository:
#   docker build -f deploy/container/Dockerfile -t bft:0.5.0 .

FROM mcr.microsoft.com/dotnet/sdk:11.0 AS build
ENV DOTNET_CLI_TELEMETRY_OPTOUT=1
RUN apt-get update && apt-get install -y --no-install-recommends gcc libc6-dev
WORKDIR /source
COPY . .
# `./bft lint` runs the analyzers.
RUN dotnet publish src/Bft.Cli -c Release --use-current-runtime --output /opt/bft \
    -p:RunAnalyzers=false -p:Packaging=true -p:PublishAot=true

# The program is native, and needs only the system's libraries, such as OpenSSL.
FROM mcr.microsoft.com/dotnet/runtime-deps:11.0
COPY --from=build /opt/bft /opt/bft
COPY LICENSE /opt/bft/
# A new named volume takes over the owner of this folder.
RUN install -d -o 1654 -g 1654 -m 0700 /var/lib/bft
ENV PATH=/opt/bft:$PATH
# The runtime's diagnostics would need a writable /tmp.
ENV DOTNET_EnableDiagnostics=0
# This is the base image's user "app". Kubernetes can check runAsNonRoot only against a number.
USER 1654:1654
WORKDIR /var/lib/bft
EXPOSE 7400
ENTRYPOINT ["bft"]
CMD ["--help"]
