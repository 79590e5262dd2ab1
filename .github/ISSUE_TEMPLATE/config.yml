blank_issues_enabled: true
contact_links:
  - name: Report a vulnerability
    url: https://github.com/quorate/quorate/security/policy
    about: Report it in private, not in an issue.
