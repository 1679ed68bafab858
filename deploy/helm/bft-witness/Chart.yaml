apiVersion: v2
name: bft-witness
description: Runs one organisation's witnesses of a Bft cluster, and optionally its gateway.
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.25.0-0"
