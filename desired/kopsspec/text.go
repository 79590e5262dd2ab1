package kopsspec

import (
	"bytes"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

// The encodings that YAML, and so kops, reads besides UTF-8. Windows PowerShell 5 writes the first.
var (
	utf16LE = unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM)
	utf16BE = unicode.UTF16(unicode.BigEndian, unicode.ExpectBOM)
)

// Text returns the content of a file in UTF-8, without a byte order mark. The YAML library would convert it too, but only after the
// file has been searched for markers and split into documents.
//
// A file that cannot be converted exactly is returned as it is, and [Decode] reports it: with replacement characters, a cluster
// would get a value that its author has not written. The result may share memory with data.
func Text(data []byte) []byte {
	if utf8.Valid(data) {
		return bytes.TrimPrefix(data, []byte("\ufeff"))
	}
	text, _ := decodeText(data, utf16LE, utf16BE)
	return text
}

// EncodeLike converts an edited [Text] to the encoding of the original file, so that an edit changes no other byte.
func EncodeLike(original, text []byte) ([]byte, error) {
	_, found := decodeText(original, utf16LE, utf16BE, unicode.UTF8BOM)
	return found.NewEncoder().Bytes(text)
}

// decodeText returns the text of data in the first of the encodings that converts it there and back unchanged. If none does, it
// returns data and [encoding.Nop].
func decodeText(data []byte, candidates ...encoding.Encoding) ([]byte, encoding.Encoding) {
	for _, candidate := range candidates {
		// A reader gives up on a binary file at its first bytes, and allocates no buffer of its size.
		text, err := io.ReadAll(candidate.NewDecoder().Reader(bytes.NewReader(data)))
		if err != nil {
			continue
		}
		if again, err := candidate.NewEncoder().Bytes(text); err == nil && bytes.Equal(again, data) {
			return text, candidate
		}
	}
	return data, encoding.Nop
}

// salvageText is [Text] for code that only recognizes documents. Of a file that cannot be converted, such as one in UTF-32, it
// keeps the ASCII, so that the file is reported and not skipped.
func salvageText(data []byte) []byte {
	text := Text(data)
	if !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 {
		text = bytes.ToValidUTF8(bytes.ReplaceAll(text, []byte{0}, nil), nil)
	}

	// YAML also ends a line at a carriage return. For a regular expression, the first comment would run to the end of the file.
	if bytes.IndexByte(text, '\r') >= 0 {
		text = []byte(lineBreaks.Replace(string(text)))
	}
	return text
}

var lineBreaks = strings.NewReplacer("\r\n", "\n", "\r", "\n")
