package certificate

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math"
	"math/big"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"warren/fleet/series"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

const day = 24 * time.Hour

func keyOf(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

// issue makes a certificate that expires in so many days. That of "server" is for 127.0.0.1.
func issue(t *testing.T, name, issuer string, days int) []byte {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-100 * day), NotAfter: time.Now().Add(time.Duration(days) * day),
		BasicConstraintsValid: true, IsCA: name != "server",
	}
	if name == "server" {
		template.IPAddresses, template.DNSNames = []net.IP{net.IPv4(127, 0, 0, 1)}, []string{"nas.lab"}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}, keyOf(name).Public(), keyOf(issuer))
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func serve(t *testing.T, config *tls.Config, sent ...[]byte) string {
	server := httptest.NewUnstartedServer(nil)
	server.TLS, server.Config.ErrorLog = config, slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)
	if len(sent) > 0 {
		config.Certificates = []tls.Certificate{{Certificate: sent, PrivateKey: keyOf("server")}}
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func trust(roots ...[]byte) map[string]string {
	var text []byte
	for _, der := range roots {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return map[string]string{"ca": string(text)}
}

func TestConformance(t *testing.T) {
	root := issue(t, "root", "root", 900)
	kindtest.Run(t, Kind(), kindtest.Device{Target: serve(t, &tls.Config{}, issue(t, "server", "root", 90)), Options: trust(root)})
}

func TestExpiryFollowsTheChainThatClientsUse(t *testing.T) {
	var (
		root, oldRoot = issue(t, "root", "root", 900), issue(t, "old root", "old root", 5)
		middle, leaf  = issue(t, "middle", "root", 400), issue(t, "server", "middle", 90)
		self          = issue(t, "server", "server", 10)
		insecure      = map[string]string{"insecure": "true"}
		fingerprint   = fmt.Sprintf("%x", sha256.Sum256(self))
		named         = func(name string) map[string]string {
			options := trust(root)
			options["server-name"] = name
			return options
		}
	)
	for name, c := range map[string]struct {
		sent    [][]byte
		options map[string]string
		days    float64
		refusal string
	}{
		"a plain chain":                     {[][]byte{leaf, middle}, trust(root), 90, ""},
		"an intermediate that ends first":   {[][]byte{leaf, issue(t, "middle", "root", 20)}, trust(root), 20, ""},
		"an expired cross-signature":        {[][]byte{leaf, middle, issue(t, "root", "old root", -3)}, trust(root, oldRoot), 90, ""},
		"a second chain that ends soon":     {[][]byte{leaf, middle, issue(t, "root", "old root", 300)}, trust(root, oldRoot), 90, ""},
		"a stray expired certificate":       {[][]byte{leaf, issue(t, "stray", "root", -50), middle}, insecure, 90, ""},
		"an old and a renewed intermediate": {[][]byte{leaf, issue(t, "middle", "root", -1), middle}, insecure, 90, ""},
		"an expired certificate":            {[][]byte{issue(t, "server", "middle", -2), middle}, trust(root), -2, "the certificate expired on"},
		"an expired intermediate":           {[][]byte{leaf, issue(t, "middle", "root", -4)}, trust(root), -4, "the certificate expired on"},
		"expired and not checked":           {[][]byte{issue(t, "server", "server", -2)}, insecure, -2, ""},
		"self-signed":                       {[][]byte{self}, trust(root), 10, "its issuer is unknown); if it is the right one, set --fingerprint " + fingerprint},
		"self-signed and pinned":            {[][]byte{self}, map[string]string{"fingerprint": fingerprint}, 10, ""},
		"another than the pinned":           {[][]byte{leaf}, map[string]string{"fingerprint": fingerprint}, 90, "another fingerprint"},
		"the name asked for":                {[][]byte{leaf, middle}, named("nas.lab"), 90, ""},
		"another name":                      {[][]byte{leaf, middle}, named("mail.lab"), 90, "it is not for the name mail.lab"},
	} {
		address := serve(t, &tls.Config{}, c.sent...)
		r, err := kindtest.Poll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: address, Options: c.options}))
		if (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(kind.Text(err.Error()), c.refusal) {
			t.Errorf("%s: %v", name, err)
		}
		if days := math.Round(kindtest.Values(r)[series.CertificateRemaining+" "+address] / day.Seconds()); days != c.days || len(r.Inventory.GetCertificates()) != 1 {
			t.Errorf("%s: %v days are left, want %v; the inventory is %v", name, days, c.days, r.Inventory)
		}
	}
}

func TestAnOldDeviceNeedsInsecure(t *testing.T) {
	address := serve(t, &tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS10, CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_CBC_SHA}})
	for want, options := range map[string]map[string]string{"--insecure allows old versions": nil, "The server speaks TLS 1.0.": {"insecure": "true"}} {
		if got := kindtest.Outcome(kindtest.Poll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: address, Options: options}))); !strings.Contains(got, want) {
			t.Errorf("%v: %s", options, got)
		}
	}
}

func TestAServerThatWantsAClientCertificateIsOnline(t *testing.T) {
	root := issue(t, "root", "root", 900)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		address := serve(t, &tls.Config{ClientAuth: tls.RequireAnyClientCert, MaxVersion: version}, issue(t, "server", "root", 90))
		r, err := kindtest.Poll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: address, Options: trust(root)}))
		if err != nil || len(r.Inventory.GetCertificates()) != 1 {
			t.Errorf("%s: %v, %v", tls.VersionName(version), err, r.Findings)
		}
		if _, err := kindtest.Poll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: address})); err == nil {
			t.Errorf("%s: a certificate that is not trusted has passed", tls.VersionName(version))
		}
	}
}

func TestACertificateMayHaveANegativeSerialNumber(t *testing.T) {
	template := &x509.Certificate{SerialNumber: big.NewInt(0x71727374), NotAfter: time.Now().Add(day)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, keyOf("server").Public(), keyOf("server"))
	if err != nil {
		t.Fatal(err)
	}
	der = bytes.Replace(der, []byte("\x02\x04qrst"), []byte("\x02\x04\xf1rst"), 1)
	if _, err := x509.ParseCertificate(der); err != nil {
		t.Error(err)
	}
}
