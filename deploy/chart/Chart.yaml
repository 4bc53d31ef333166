apiVersion: v2
name: curator-ts
description: An ensemble of curator-ts's ZooKeeper server
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.25.0-0"
