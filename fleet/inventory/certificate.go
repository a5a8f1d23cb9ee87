package inventory

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

const maxCertificate = 1 << 20

func certificates(patterns []string, own string) reader {
	return func(_ context.Context, req request) (reading, error) {
		r := found(&fleetv1.Inventory{})
		r.Kept = map[string]string{} // the pattern by which each file was found
		var paths []string
		for _, pattern := range patterns {
			for _, path := range watchedFiles(pattern, req.last.Kept) {
				paths = append(paths, path)
				r.Kept[path] = pattern
			}
		}
		if _, err := os.Stat(own); err == nil {
			paths = append(paths, own)
		}
		var errs []error
		for _, path := range distinct(paths) {
			subject, notAfter, err := readCertificate(path)
			if err != nil {
				errs = append(errs, err)
				r.Gauges = append(r.Gauges, boolean(series.CertificateUnreadable, path, true))
				continue
			}
			r.Part.Certificates = append(r.Part.Certificates, &fleetv1.WatchedCertificate{Path: path, Subject: subject, NotAfter: notAfter.UnixMilli()})
			r.Gauges = append(r.Gauges, gauge{Name: series.CertificateRemaining, Thing: path, Time: notAfter})
		}
		return r, errors.Join(errs...)
	}
}

// watchedFiles returns the files that a pattern matches. It adds the files that matched before,
// unless they were deleted while others are left. If there are none it returns the pattern itself,
// because the error from opening it gives the reason.
func watchedFiles(pattern string, before map[string]string) []string {
	paths, _ := filepath.Glob(pattern) // it passes over folders that cannot be read
	othersLeft := len(paths) > 0
	for path, by := range before {
		if by != pattern || path == pattern {
			continue
		}
		if _, err := os.Lstat(path); !othersLeft || !errors.Is(err, fs.ErrNotExist) {
			paths = append(paths, path)
		}
	}
	if len(paths) == 0 {
		return []string{pattern}
	}
	return paths
}

// readCertificate tells when a file's chain expires, and with which certificate.
func readCertificate(path string) (subject string, notAfter time.Time, err error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxCertificate) {
		return "", notAfter, fmt.Errorf("%s is not a file of at most 1 MiB", path)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return "", notAfter, err
	}
	if subject, notAfter, err = parseCertificate(data); err != nil {
		return "", notAfter, fmt.Errorf("%s holds no certificate in PEM or DER form", path)
	}
	return subject, notAfter, nil
}

// pemCertificate has the labels of RFC 7468, section 5.1, and that of OpenSSL's trust settings.
var pemCertificate = regexp.MustCompile(`-----BEGIN (?:TRUSTED |X509 |X\.509 )?CERTIFICATE-----([^-]*)`)

// certificate follows RFC 5280, section 4.1. It leaves alone what says nothing of the
// expiry: crypto/x509 refuses serial numbers, keys and extensions that servers use.
type certificate struct {
	Signed struct {
		Version                   int `asn1:"optional,explicit,default:0,tag:0"`
		Serial, Algorithm, Issuer asn1.RawValue
		Validity                  struct{ NotBefore, NotAfter time.Time }
		Subject, Key              asn1.RawValue
		IssuerID                  asn1.RawValue `asn1:"optional,tag:1"`
		SubjectID                 asn1.RawValue `asn1:"optional,tag:2"`
		Extensions                asn1.RawValue `asn1:"optional,explicit,tag:3"`
	}
}

func parseCertificate(data []byte) (subject string, notAfter time.Time, err error) {
	text := bytes.ReplaceAll(data, []byte{0}, nil) // PEM is ASCII, so this undoes UTF-16
	blocks := pemCertificate.FindAllSubmatch(text, -1)
	all := make([]certificate, max(1, len(blocks)))
	for i := range all {
		if len(blocks) > 0 {
			if data, err = base64.StdEncoding.AppendDecode(nil, bytes.Join(bytes.Fields(blocks[i][1]), nil)); err != nil {
				return "", notAfter, err
			}
		}
		if _, err := asn1.Unmarshal(data, &all[i]); err != nil { // trust settings may follow
			return "", notAfter, err
		}
	}
	c := firstToExpire(all)
	return cmp.Or(c.commonName(), c.firstHost()), c.expiry(), nil
}

// firstToExpire chooses among the machine's own certificate, which is the first that
// has issued no other, and its issuers. Of an issuer that was renewed, the latest counts.
func firstToExpire(all []certificate) certificate {
	latest := map[string]certificate{}
	issuers := map[string]bool{}
	for _, c := range all {
		if c.expiry().After(latest[c.subject()].expiry()) {
			latest[c.subject()] = c
		}
		if c.issuer() != c.subject() {
			issuers[c.issuer()] = true
		}
	}
	link := all[max(0, slices.IndexFunc(all, func(c certificate) bool { return !issuers[c.subject()] }))]
	first := link
	for {
		delete(latest, link.subject()) // so a root, or a circle of cross-signatures, ends the chain
		next, ok := latest[link.issuer()]
		if !ok {
			return first
		}
		if link = next; link.expiry().Before(first.expiry()) {
			first = link
		}
	}
}

func (c certificate) subject() string   { return string(c.Signed.Subject.FullBytes) }
func (c certificate) issuer() string    { return string(c.Signed.Issuer.FullBytes) }
func (c certificate) expiry() time.Time { return c.Signed.Validity.NotAfter }

// commonName is empty where it cannot be read.
func (c certificate) commonName() string {
	var parts pkix.RDNSequence
	var name pkix.Name
	if _, err := asn1.Unmarshal(c.Signed.Subject.FullBytes, &parts); err == nil {
		name.FillFromRDNSequence(&parts)
	}
	return name.CommonName
}

// firstHost is the first DNS name among the alternative names, if there is one.
func (c certificate) firstHost() string {
	const dnsName = 2
	var extensions []pkix.Extension
	_, _ = asn1.Unmarshal(c.Signed.Extensions.Bytes, &extensions) // the name is only shown
	for _, e := range extensions {
		var names []asn1.RawValue
		if _, err := asn1.Unmarshal(e.Value, &names); err != nil || !e.Id.Equal(asn1.ObjectIdentifier{2, 5, 29, 17}) {
			continue
		}
		for _, name := range names {
			if name.Tag == dnsName {
				return string(name.Bytes)
			}
		}
	}
	return ""
}
