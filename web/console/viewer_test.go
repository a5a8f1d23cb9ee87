package console

import (
	"net/http"
	"strings"
	"testing"
)

func TestViewerHasAnOriginOfItsOwn(t *testing.T) {
	t.Parallel()
	answer := newWorld(t, true).do(request{method: http.MethodGet, target: viewerPath + "any", owner: 1})
	policy := answer.Header().Get("Content-Security-Policy")

	isSandboxed := strings.HasPrefix(policy, "sandbox allow-scripts; default-src 'none'; script-src 'sha256-")
	if answer.Code != http.StatusOK || !isSandboxed || !strings.HasSuffix(policy, "frame-ancestors 'self'") {
		t.Errorf("the status is %d, and the policy %q", answer.Code, policy)
	}
}
