package diff

// The issuer URL is the provider's name, so a new issuer is a new provider. It is created first, then the roles move to it, and
// then the old provider is deleted.
var oidcProviderFields = []fieldComparator{
	compareFields(InPlace, "clientIDs", "thumbprints"),
	exactTags,
}
