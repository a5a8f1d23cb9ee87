package remotefs

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"
	"unicode/utf8"
)

// maxPath is Linux's PATH_MAX. It also bounds how deep a tree is followed.
const maxPath = 4096

// Path is a path or a name on a device: any bytes but NUL. As text, "%" and
// bytes that are not UTF-8 are percent-encoded, so every name survives JSON.
type Path string

// MarshalText implements encoding.TextMarshaler.
func (p Path) MarshalText() ([]byte, error) {
	out := make([]byte, 0, len(p))
	for rest := string(p); rest != ""; {
		r, n := utf8.DecodeRuneInString(rest)
		isInvalidUTF8 := r == utf8.RuneError && n == 1
		if r == '%' || isInvalidUTF8 {
			out = fmt.Appendf(out, "%%%02X", rest[0])
		} else {
			out = append(out, rest[:n]...)
		}
		rest = rest[n:]
	}
	return out, nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Path) UnmarshalText(text []byte) error {
	raw, err := url.PathUnescape(string(text))
	if err != nil {
		return err
	}
	if strings.Contains(raw, "\x00") {
		return errors.New("a path contains NUL")
	}

	*p = Path(raw)
	return nil
}

func (p Path) base() string { return path.Base(string(p)) }

func (p Path) child(name string) Path { return Path(strings.TrimSuffix(string(p), "/") + "/" + name) }

func (p Path) sibling(name string) Path {
	dir, _ := path.Split(string(p))
	return Path(dir + name)
}

// isName reports whether name is valid as a single entry of a folder.
func isName(name string) bool {
	isDots := name == "." || name == ".."
	return name != "" && !isDots && !strings.ContainsAny(name, "/\x00")
}
