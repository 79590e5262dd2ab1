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

// An EncryptedCache caches immutable data that may be confidential. Each entry is compressed, and encrypted with a secret derived
// from its cache key. A key must therefore include something that only an authorized reader gets from AWS, such as an ETag. The
// zero value caches nothing.
type EncryptedCache struct {
	Cache *Cache
	// Scope separates the entries of readers with different permissions.
	Scope string
}

// Load returns the data that was stored under the key. A corrupt entry is a cache miss.
func (c EncryptedCache) Load(key string) (data []byte, found bool) {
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
func (c EncryptedCache) Store(key string, data []byte) {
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

// deriveCipher hashes the scope and the key. One half of the hash is the entry's file name, and the other half is its AES key.
func (c EncryptedCache) deriveCipher(key string) (name string, aead cipher.AEAD, err error) {
	sum := sha512.Sum512([]byte(c.Scope + "\x00" + key))
	block, err := aes.NewCipher(sum[32:])
	if err == nil {
		aead, err = cipher.NewGCMWithRandomNonce(block)
	}
	return hex.EncodeToString(sum[:32]), aead, err
}
