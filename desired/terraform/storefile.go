package terraform

func convertObject(b *block) Object {
	b.markRead("provider", "server_side_encryption") // Quorate encrypts as the bucket requires
	acl := b.text("acl")
	if acl != "" && acl != "public-read" {
		b.reportValue("acl")
	}
	return Object{URL: "s3://" + b.text("bucket") + "/" + b.text("key"), Content: b.file("content"), Public: acl != ""}
}
