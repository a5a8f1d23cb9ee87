package destination

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// These tests compare text, and dial nothing.

func TestURLs(t *testing.T) {
	for text, want := range map[string]string{
		"https://hook.invalid/SECRET":     "<nil>",
		"http://127.0.0.1:9000/":          "<nil>",
		"http://[::1]/":                   "<nil>",
		"hook.invalid/SECRET":             "starts with https://",
		"http://:9000/SECRET":             "starts with https://",
		"http://127.0.0.1:/SECRET":        "needs a port",
		"http://[::1]:/":                  "needs a port",
		"http://hook.invalid:0":           "needs a port",
		"http://hook.invalid:65536":       "needs a port",
		"http://169.254.0.1/SECRET":       "link-local",
		"http://[::ffff:169.254.0.1]:80/": "link-local",
		"http://[fe80::1%25eth0]/":        "link-local",
	} {
		_, err := ParseURL(text)
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "SECRET") {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

func TestResolvedNamesAreCheckedToo(t *testing.T) {
	for address, want := range map[string]error{"127.0.0.1:80": nil, "[fe80::1%eth0]:80": ErrMetadata} {
		if err := Control("tcp", address, nil); !errors.Is(err, want) {
			t.Errorf("%s: %v", address, err)
		}
	}
}
