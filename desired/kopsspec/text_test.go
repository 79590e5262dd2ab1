package kopsspec

import "testing"

func TestTextIsConvertedExactlyOrNotAtAll(t *testing.T) {
	for name, c := range map[string]struct{ file, text string }{
		"empty":                 {"", ""},
		"UTF-8":                 {"aü", "aü"},
		"UTF-8 with a BOM":      {"\ufeffaü", "aü"},
		"UTF-16LE":              {"\xff\xfea\x00\xfc\x00\x3c\xd8\xe0\xdf", "aü🏠"},
		"UTF-16BE":              {"\xfe\xff\x00a\x00\xfc\xd8\x3c\xdf\xe0", "aü🏠"},
		"Latin-1":               {"a\xfc", "a\xfc"},
		"an odd length":         {"\xff\xfea\x00b", "\xff\xfea\x00b"},
		"half a surrogate pair": {"\xff\xfe\x3c\xd8a\x00", "\xff\xfe\x3c\xd8a\x00"},
	} {
		if got := Text([]byte(c.file)); string(got) != c.text {
			t.Errorf("%s: Text() = %q, want %q", name, got, c.text)
		}
		if got, err := EncodeLike([]byte(c.file), []byte(c.text)); err != nil || string(got) != c.file {
			t.Errorf("%s: EncodeLike() = %q, %v; want %q", name, got, err, c.file)
		}
	}
}
