package durable

import (
	"bytes"
	"compress/flate"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha512"
	"encoding/hex"
	"fmt"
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
	if c.Cache == nil {
		return nil, false
	}
	name, aead, err := c.deriveCipher(key)
	if err != nil {
		return nil, false
	}

	var sealed []byte
	if !c.Cache.Load(name, &sealed) {
		return nil, false
	}

	compressed, err := aead.Open(nil, nil, sealed, nil)
	if err != nil {
		return nil, false
	}
	data, err = io.ReadAll(flate.NewReader(bytes.NewReader(compressed)))
	if err != nil {
		return nil, false
	}
	return data, true
}

// Store saves data under the key.
func (c EncryptedCache) Store(key string, data []byte) {
	if c.Cache == nil {
		return
	}
	name, aead, err := c.deriveCipher(key)
	if err != nil {
		return
	}

	sealed := aead.Seal(nil, nil, compress(data), nil)
	c.Cache.Store(name, sealed)
}

// compress cannot fail: the level is valid, and a buffer accepts every write.
func compress(data []byte) []byte {
	var compressed bytes.Buffer
	w, _ := flate.NewWriter(&compressed, flate.BestSpeed)
	_, _ = w.Write(data)
	_ = w.Close()
	return compressed.Bytes()
}

// deriveCipher hashes the scope and the key. One half of the hash is the entry's file name, and the other half is its AES key.
func (c EncryptedCache) deriveCipher(key string) (name string, aead cipher.AEAD, err error) {
	sum := sha512.Sum512([]byte(c.Scope + "\x00" + key))

	block, err := aes.NewCipher(sum[32:])
	if err != nil {
		return "", nil, fmt.Errorf("create an AES cipher: %w", err)
	}
	aead, err = cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return "", nil, fmt.Errorf("create a GCM cipher: %w", err)
	}
	return hex.EncodeToString(sum[:32]), aead, nil
}
