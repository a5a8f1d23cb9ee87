//go:build !small

package assistant

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestABatchEndsTheStream(t *testing.T) {
	const ping = `{"jsonrpc": "2.0", "id": 1, "method": "ping", "params": {"_meta": {"list": []}}}`
	for input, isRefused := range map[string]bool{ping + "\n": false, ping + "\r\n [" + ping + "]\n": true} {
		err := Serve(t.Context(), nil, "test", iotest.OneByteReader(strings.NewReader(input)), io.Discard)
		if refused := err != nil && strings.Contains(err.Error(), "no batch"); refused != isRefused {
			t.Errorf("%q ends with %v", input, err)
		}
	}
}
