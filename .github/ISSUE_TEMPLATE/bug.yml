name: Bug report
description: Quorate does something wrong, or does not do what it should.
labels: [bug]
body:
  - type: textarea
    id: happened
    attributes:
      label: What happened, and what did you expect?
      description: Include the commit's diff or the command that led to it.
    validations:
      required: true

  - type: textarea
    id: message
    attributes:
      label: Message
      description: Paste the error, or the output of `quorate check`. The bundle has codes, but no messages.
      render: text

  - type: textarea
    id: bundle
    attributes:
      label: Bundle
      description: |
        While the fault lasts, run `quorate doctor PATH --cluster NAME --plan-only --bundle bundle.json`, and drop the file here.
        It has no keys or manifests, but it does have your account ID and the names of your resources:
        see [what a bundle contains](https://github.com/quorate/quorate/blob/main/docs/how-to/report-a-bug.md#what-a-bundle-contains).
        If you cannot publish it, or no cluster is involved, say so instead.
    validations:
      required: true

  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `quorate version`.
    validations:
      required: true

  - type: checkboxes
    id: public
    attributes:
      label: This issue is public
      options:
        - label: I have read what I pasted and attached. It has no secret, and describes no vulnerability.
          required: true
