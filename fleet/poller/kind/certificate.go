package kind

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

// Certificate notes when the certificate of the server at address stops being valid. sent and
// chains are what Source.TLS has seen.
//
// A chain ends with its first certificate to expire, and clients take any chain that is valid,
// so the chain that lasts longest counts. Certificates that are in no chain do not.
func (r *Reading) Certificate(address string, sent []*x509.Certificate, chains [][]*x509.Certificate) {
	if len(chains) == 0 {
		chains = [][]*x509.Certificate{unverifiedChain(sent)}
	}
	byExpiry := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	var firsts []*x509.Certificate
	for _, chain := range chains {
		firsts = append(firsts, slices.MinFunc(chain, byExpiry))
	}
	first := slices.MaxFunc(firsts, byExpiry)
	subject := Text(cmp.Or(first.Subject.CommonName, first.Subject.String(), address))
	r.Add(series.CertificateRemaining, float64(first.NotAfter.Unix()-time.Now().Unix()), "certificate", address)
	r.Inventory.Certificates = append(r.Inventory.Certificates, &fleetv1.WatchedCertificate{Path: address, Subject: subject, NotAfter: first.NotAfter.UnixMilli()})
	verb := "expires"
	if time.Now().After(first.NotAfter) {
		verb = "expired"
	}
	r.Found("The certificate of %s %s on %s.", subject, verb, first.NotAfter.UTC().Format(time.DateOnly))
}

// unverifiedChain follows the names of issuers from the server's own certificate.
func unverifiedChain(sent []*x509.Certificate) []*x509.Certificate {
	chain := sent[:1:1]
	for last := sent[0]; !bytes.Equal(last.RawIssuer, last.RawSubject); last = chain[len(chain)-1] {
		var issuer *x509.Certificate
		for _, c := range sent {
			if bytes.Equal(c.RawSubject, last.RawIssuer) && !slices.Contains(chain, c) && (issuer == nil || c.NotAfter.After(issuer.NotAfter)) {
				issuer = c
			}
		}
		if issuer == nil {
			break
		}
		chain = append(chain, issuer)
	}
	return chain
}
