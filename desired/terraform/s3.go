package terraform

// convertObject converts an aws_s3_object, which is a file of the state store or of the discovery store.
func convertObject(b *block) Object {
	b.markRead("provider", "server_side_encryption") // Quorate encrypts as the bucket requires

	acl := b.stringAttr("acl")
	if acl != "" && acl != "public-read" {
		b.reportUnsupportedValue("acl")
	}

	return Object{
		URL:     "s3://" + b.stringAttr("bucket") + "/" + b.stringAttr("key"),
		Content: b.fileAttr("content"),
		Public:  acl != "",
	}
}
