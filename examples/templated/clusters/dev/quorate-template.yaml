apiVersion: quorate.dev/v1
kind: Template
cluster: dev.example.com
templates: [../../templates/cluster.yaml]
values: [../../templates/defaults.yaml, values.yaml]
snippets: [../../templates/snippets]
