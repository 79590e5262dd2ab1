package diff

const storeSecretKept = "keys and secrets are created once and never removed: instances and users may still rely on them"

// Nothing of a secret is compared: only its existence matters.
var storeSecretFields []field
