apiVersion: quorate.dev/v1
kind: Template
cluster: prod.example.com
templates: [../../templates/cluster.yaml]
values: [../../templates/defaults.yaml, values.yaml]
snippets: [../../templates/snippets]
