package clients

import (
	"crypto/ecdh"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"warren/internal/testing/needtest"
)

// The values are HMAC-SHA256 under a seed of 32 sevens.
func TestDerivedKeysNeverChange(t *testing.T) {
	got := fmt.Sprintf("%.8x %.8x", privateKey(gatewayKey()).Bytes(), NodeKey(gatewayKey(), [32]byte{1}).Seed())
	if want := "d269463c5e392bb9 eecccc8939f5996d"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestQRCodeHoldsTheText(t *testing.T) {
	needtest.Programs(t, "zbarimg")
	key, err := ecdh.X25519().NewPrivateKey(make([]byte, 32))
	must(t, err)
	image, err := Profile{
		PrivateKey: key, Addresses: []netip.Addr{member, self6}, DNS: self4,
		Gateway: [32]byte{4}, Endpoint: "vpn.example.org:51820", AllowedIPs: self,
	}.QR()
	must(t, err)
	path := filepath.Join(t.TempDir(), "phone.png")
	must(t, os.WriteFile(path, image, 0o600))
	got, err := exec.Command("zbarimg", "--raw", "--quiet", "--nodbus", "--oneshot", path).Output()
	const want = `[Interface]
PrivateKey = AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=
Address = 10.99.0.2/32, fd99::1/128
DNS = 10.99.0.1
MTU = 1280

[Peer]
PublicKey = BAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=
Endpoint = vpn.example.org:51820
AllowedIPs = fd99::1/128, 10.99.0.1/32
PersistentKeepalive = 25
`
	if string(got) != want {
		t.Errorf("zbarimg read %q, %v", got, err)
	}
}
