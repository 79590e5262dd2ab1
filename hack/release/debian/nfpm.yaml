# The Debian package, made by hack/release/build.sh from a folder that has the files in their places.
name: quorate
arch: ${ARCH}
version: ${NUMBER}
section: admin
maintainer: The authors of Quorate <quorate@users.noreply.github.com>
homepage: https://github.com/quorate/quorate
license: Apache-2.0
description: |
  Keeps Kubernetes clusters on AWS equal to what a Git repository says
  kops manifests go in, ordered changes come out: one control-plane zone at a time, never losing etcd quorum.
recommends: [ca-certificates]
contents:
  - {src: "${FILES}/usr", dst: /usr, type: tree, expand: true}
  - {src: hack/release/systemd/quorate.env, dst: /etc/quorate/quorate.env, type: config|noreplace}
  # systemd does not start the unit without these two files. quorate.env says what goes in them.
  - {src: "${FILES}/empty", dst: /etc/quorate/host-token, type: config|noreplace, expand: true, file_info: {mode: 0600}}
  - {src: "${FILES}/empty", dst: /etc/quorate/notify, type: config|noreplace, expand: true, file_info: {mode: 0600}}
