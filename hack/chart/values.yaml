# What the tutorial's values need in addition in test.sh: a Gitea with a private CA, the simulated region, and a web identity.
host: {kind: gitea}
aws: {webIdentity: {roleARN: "arn:aws:iam::123456789012:role/quorate"}}
arguments: [--poll=5s]
env:
  - {name: AWS_ENDPOINT_URL_STS, value: "http://10.20.0.2:4566"} # for a web identity, the SDK ignores the next one
  - {name: AWS_ENDPOINT_URL, value: "http://10.20.0.2:4566"}
  - {name: QUORATE_PROXY, value: "socks5://10.20.0.2:4567"}
  - {name: SSL_CERT_DIR, value: /etc/quorate/ca}
extraVolumes: [{name: ca, configMap: {name: private-ca}}]
extraVolumeMounts: [{name: ca, mountPath: /etc/quorate/ca, readOnly: true}]
networkPolicy: {extraEgress: [{ports: [{port: 4566, protocol: TCP}]}]}
