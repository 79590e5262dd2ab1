apiVersion: v2
name: quorate
description: Keeps highly available Kubernetes clusters on AWS equal to what a Git repository says
type: application
version: 0.2.0
appVersion: 0.2.0
kubeVersion: ">=1.27.0-0"
home: https://github.com/quorate/quorate
sources: [https://github.com/quorate/quorate]
