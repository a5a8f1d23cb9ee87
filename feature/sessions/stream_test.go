package sessions

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"warren/node/api"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/host/hosttest"
	"warren/node/statedir"
)

func TestStrangersGetNoPlainConnection(t *testing.T) {
	t.Parallel()
	w := hosttest.New(t)
	local := &api.Local{Features: host.Features{new(Sessions).Feature(nil, nil)}, Files: w.Home, Membership: func() statedir.Member { return w.Member }}
	for _, path := range []string{client.StreamPath, client.AttachPath} {
		r, res := httptest.NewRequestWithContext(caller.As(t.Context(), 4712), http.MethodPost, path, http.NoBody), httptest.NewRecorder()
		r.Host = client.SocketHost
		r.Header.Set("Upgrade", "warren")
		api.LocalServer(local).Handler.ServeHTTP(res, r)
		err := fault.Unmarshal(res.Body.Bytes())
		if fault.KindOf(err) != fault.Denied || !strings.Contains(err.Error(), "does not answer to user 4712") {
			t.Errorf("%s: status %d, %v", path, res.Code, err)
		}
	}
}
