instanceType: t3.medium
maxNodes: 2
