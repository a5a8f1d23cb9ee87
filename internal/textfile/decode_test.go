package textfile

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

const sample = "# für Anna 🐇\r\nname: 見本\r\n"

func encode(t *testing.T, e encoding.Encoding, text string) []byte {
	t.Helper()
	file, err := e.NewEncoder().Bytes([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func markedEncodings() []encoding.Encoding {
	return []encoding.Encoding{
		unicode.UTF8BOM,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
		utf32.UTF32(utf32.LittleEndian, utf32.UseBOM), utf32.UTF32(utf32.BigEndian, utf32.UseBOM),
	}
}

func TestOtherFilesAreRefusedWithTheirLine(t *testing.T) {
	for file, line := range map[string]string{
		"a\nK\xf6ln\n":         "line 2 ", // Windows-1252
		"\ufeffa\n\nK\xf6ln":   "line 3 ",
		"a\x00\n\x00":          "line 1 ", // UTF-16 without a mark
		"\x00a\x00\n":          "line 1 ",
		"\xff\xfea\x00\n\x00b": "line 2 ", // cut off
		"\xff\xfe\x71\x67\n":   "line 1 ",
	} {
		text, err := Decode([]byte(file))
		if err == nil || !strings.HasPrefix(err.Error(), line) || !strings.HasSuffix(err.Error(), "save the file as UTF-8") {
			t.Errorf("%q gives %q and %v", file, text, err)
		}
	}
	if got := DecodeLenient([]byte("K\xf6ln\x00")); string(got) != "K\xf6ln\x00" {
		t.Errorf("DecodeLenient changes a file without a mark to %q", got)
	}
}

func TestStoredFilesAreReadAsTheirReleaseReadThem(t *testing.T) {
	for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
		for _, mark := range []unicode.BOMPolicy{unicode.UseBOM, unicode.IgnoreBOM} {
			if file := encode(t, unicode.UTF16(order, mark), sample); string(DecodeStored(file)) != sample {
				t.Errorf("%q is read as %q", file, DecodeStored(file))
			}
		}
	}
	for file, want := range map[string]string{
		"": "", "a": "a", "\ufeff\ufeffa": "a", "K\xf6ln": "K\xf6ln", "\x00\x00": "\x00\x00",
		"\xff\xfea\x00\n": "a", "a\x00b": "a\x00b",
	} {
		if got := DecodeStored([]byte(file)); string(got) != want {
			t.Errorf("%q is read as %q, want %q", file, got, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, seed := range []string{"", "a", sample, strings.Repeat(sample, 1000), "\xff\xfe=\xd8", "\xff\xfe\x00\x00a"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		text, err := Decode(file)
		if err != nil {
			return
		}
		if !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 {
			t.Fatalf("%q gives %q", file, text)
		}
		if isUTF8 := utf8.Valid(file) && bytes.IndexByte(file, 0) < 0; isUTF8 && !bytes.Equal(text, bytes.TrimPrefix(file, []byte("\ufeff"))) {
			t.Fatalf("the UTF-8 of %q becomes %q", file, text)
		}

		for _, e := range markedEncodings() {
			if again, err := Decode(encode(t, e, string(text))); err != nil || !bytes.Equal(again, text) {
				t.Errorf("%q in %v comes back as %q, %v", text, e, again, err)
			}
		}
	})
}
