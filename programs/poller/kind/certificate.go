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

// AddCertificate records when the certificate of the server at address stops being valid. sent and
// chains are the values that Source.TLS passes to its callback.
//
// A chain is valid until the first of its certificates expires, and clients accept any valid chain,
// so the chain that lasts longest counts. Certificates that are in no chain are ignored.
func (r *Reading) AddCertificate(address string, sent []*x509.Certificate, chains [][]*x509.Certificate) {
	if len(chains) == 0 {
		chains = [][]*x509.Certificate{unverifiedChain(sent)}
	}

	byExpiry := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	var firstToExpire []*x509.Certificate
	for _, chain := range chains {
		firstToExpire = append(firstToExpire, slices.MinFunc(chain, byExpiry))
	}
	limitingCert := slices.MaxFunc(firstToExpire, byExpiry)

	subject := Text(cmp.Or(limitingCert.Subject.CommonName, limitingCert.Subject.String(), address))
	r.Add(series.CertificateRemaining, float64(limitingCert.NotAfter.Unix()-time.Now().Unix()), "certificate", address)
	r.Inventory.Certificates = append(r.Inventory.Certificates, &fleetv1.WatchedCertificate{Path: address, Subject: subject, NotAfter: limitingCert.NotAfter.UnixMilli()})

	verb := "expires"
	if time.Now().After(limitingCert.NotAfter) {
		verb = "expired"
	}
	r.AddFinding("The certificate of %s %s on %s.", subject, verb, limitingCert.NotAfter.UTC().Format(time.DateOnly))
}

// unverifiedChain builds a chain from the server's own certificate by following the names of
// issuers, without checking signatures. Of several matching issuers it takes the one that expires
// last.
func unverifiedChain(sent []*x509.Certificate) []*x509.Certificate {
	chain := sent[:1:1]
	for last := sent[0]; !bytes.Equal(last.RawIssuer, last.RawSubject); last = chain[len(chain)-1] {
		var issuer *x509.Certificate
		for _, c := range sent {
			if !bytes.Equal(c.RawSubject, last.RawIssuer) || slices.Contains(chain, c) {
				continue
			}
			if issuer == nil || c.NotAfter.After(issuer.NotAfter) {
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
