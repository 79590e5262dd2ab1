package durable

import (
	"bytes"
	"compress/flate"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha512"
	"encoding/hex"
	"io"
)

// A SealedCache holds immutable data that may be confidential. Each entry is compressed, and encrypted with a secret that is
// derived from its key. So a key must have a part that only AWS tells, such as an ETag. The zero value holds nothing.
type SealedCache struct {
	Cache *Cache
	// Scope keeps apart the entries of readers with different permissions.
	Scope string
}

// Load returns the data that was stored under the key. A damaged entry is not found.
func (c SealedCache) Load(key string) (data []byte, found bool) {
	var sealed []byte
	name, aead, err := c.deriveCipher(key)
	if err != nil || c.Cache == nil || !c.Cache.Load(name, &sealed) {
		return nil, false
	}
	if data, err = aead.Open(nil, nil, sealed, nil); err == nil {
		data, err = io.ReadAll(flate.NewReader(bytes.NewReader(data)))
	}
	return data, err == nil
}

// Store saves data under the key.
func (c SealedCache) Store(key string, data []byte) {
	name, aead, err := c.deriveCipher(key)
	if err != nil || c.Cache == nil {
		return
	}
	var compressed bytes.Buffer
	w, _ := flate.NewWriter(&compressed, flate.BestSpeed) // the level is valid, and writing to a buffer cannot fail
	_, _ = w.Write(data)
	_ = w.Close()
	c.Cache.Store(name, aead.Seal(nil, nil, compressed.Bytes(), nil))
}

// deriveCipher takes the file's name from one half of a hash, and its secret from the other.
func (c SealedCache) deriveCipher(key string) (name string, aead cipher.AEAD, err error) {
	sum := sha512.Sum512([]byte(c.Scope + "\x00" + key))
	block, err := aes.NewCipher(sum[32:])
	if err == nil {
		aead, err = cipher.NewGCMWithRandomNonce(block)
	}
	return hex.EncodeToString(sum[:32]), aead, err
}
