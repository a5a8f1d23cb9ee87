package outbound

import (
	"fmt"
	"net/http"
	"testing"
	"time"
)

func TestTheEnvironmentsProxyIsUsed(t *testing.T) {
	t.Setenv("HTTPS_PROXY", "http://proxy.invalid:3128")
	t.Setenv("NO_PROXY", "other.invalid")
	r, _ := http.NewRequest(http.MethodPost, "https://hook.invalid/", nil)
	transport, _ := Client(time.Second, 0).Transport.(*http.Transport)
	if proxy, err := transport.Proxy(r); fmt.Sprint(proxy) != "http://proxy.invalid:3128" {
		t.Error(proxy, err)
	}
}
