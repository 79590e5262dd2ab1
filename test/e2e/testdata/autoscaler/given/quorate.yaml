apiVersion: quorate.dev/v1
kind: Rules
environments:
- name: prod
  paths: ["**"]
  bake: 0s
