package diff

// The public key is not compared, because AWS does not always return it. Its fingerprint is part of the key pair's name.
var keyPairFields = []fieldComparator{
	missingTags,
}
