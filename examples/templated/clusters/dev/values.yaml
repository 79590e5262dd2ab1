kubernetesVersion: 1.34.2
image: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001
zones: [us-east-1a]
