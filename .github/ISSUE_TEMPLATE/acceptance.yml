name: Acceptance report
description: You ran `etcd-cluster accept` on an AWS account, whether or not it passed
body:
  - type: textarea
    id: report
    attributes:
      label: The report
      description: Paste `acceptance.md`, and attach `acceptance.json`. Neither contains account numbers, ids, names or secrets. Do not send `acceptance.log`.
    validations:
      required: true
  - type: textarea
    id: account
    attributes:
      label: Rules of the account
      description: Service control policies, permissions boundaries or network restrictions that may have affected the run.
