package inventory

import (
	"path/filepath"
	"testing"
	"time"

	"warren/fleet/series"
	"warren/internal/testing/needtest"
)

func TestAChainExpiresWithItsFirstLink(t *testing.T) {
	needtest.Programs(t, "openssl")
	f := newFakeMachine(t)
	f.sh(`mkdir tls
		openssl genpkey -algorithm ed25519 -out key
		root() { openssl req -x509 -key key -out $1 -subj /CN=$2 -days $3; }
		issue() { openssl req -new -key key -subj /CN=$2 | openssl x509 -req -CA $4 -CAkey key -days $3 -out $1; }
		root root root 900; root old-root root 2; root other other 1
		issue middle middle 30 root; issue leaf leaf 9 middle; issue long long 90 middle
		cat leaf middle root >tls/usual
		cat root middle key leaf >tls/reversed
		cat long middle root >tls/short-issuer
		cat leaf middle old-root root >tls/renewed-root
		cat old-root root >tls/renewed
		cat leaf other >tls/unrelated
		{ cat root; head -n 2 leaf; } >tls/cut`)
	f.cfg.Certificates = []string{f.fullPath("tls/*")}
	f.start()
	got := map[string]string{}
	for _, c := range f.inventory().GetCertificates() {
		got[filepath.Base(c.GetPath())] = c.GetSubject() + " " + time.UnixMilli(c.GetNotAfter()).Sub(f.now).Round(day).String()
	}
	equal(t, got, map[string]string{
		"usual": "leaf 216h0m0s", "reversed": "leaf 216h0m0s", "short-issuer": "middle 720h0m0s",
		"renewed-root": "leaf 216h0m0s", "renewed": "root 48h0m0s", "unrelated": "leaf 216h0m0s",
	})
	f.expectSeries(series.CertificateUnreadable, things{f.fullPath("tls/cut"): 1})
}
