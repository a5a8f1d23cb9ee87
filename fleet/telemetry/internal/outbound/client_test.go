package outbound

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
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
	for address, want := range map[string]error{"127.0.0.1:80": nil, "[fe80::1%eth0]:80": errMetadataAddress} {
		if err := checkResolved("tcp", address, nil); !errors.Is(err, want) {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestTheEnvironmentsProxyIsUsed(t *testing.T) {
	t.Setenv("HTTPS_PROXY", "http://proxy.invalid:3128")
	t.Setenv("NO_PROXY", "other.invalid")
	r, _ := http.NewRequest(http.MethodPost, "https://hook.invalid/", nil)
	transport, _ := Client(time.Second, 0).Transport.(*http.Transport)
	if proxy, err := transport.Proxy(r); fmt.Sprint(proxy) != "http://proxy.invalid:3128" {
		t.Error(proxy, err)
	}
}
