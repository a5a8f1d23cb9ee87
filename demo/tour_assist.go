package demo

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
)

// tourDomain needs no DNS record, since browsers resolve all names below localhost to loopback.
const tourDomain = "help.localhost"

// publishName lets the technician give quick support, to a guest on this computer.
func (t *tour) publishName(ctx context.Context) error {
	pair, err := selfSigned(tourTechnician+"."+tourDomain, 90)
	if err != nil {
		return err
	}
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		return err
	}
	file := filepath.Join(t.cfg.Dir, "public-name.pem")
	text := slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return err
	}
	return await(ctx, "the ingress answers", t.technician.command("console", "publish", "--via", t.founder.name, "--cert", file))
}
