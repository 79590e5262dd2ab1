package diff

const storeSecretKeptReason = "keys and secrets are created once and never removed: instances and users may still rely on them"

// The content of a secret is never compared. Only its existence matters.
var storeSecretFields []fieldComparator
