package publish

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"os"
	"strings"
	"time"

	"warren/internal/textfile"
	"warren/node/fault"
)

const (
	maxFileSize = 1 << 20
	// expiryWarning matches the threshold of the default alert CertificateExpiring.
	expiryWarning = 14 * 24 * time.Hour
)

// reloadFiles reads the technician's certificate files, and puts the certificate into use if it is
// usable. It returns an error if the certificate is unusable, or so close to its expiry that it
// should have been renewed.
func (s *site) reloadFiles() error {
	certificate, err := s.readHostFiles()
	if err != nil {
		return err
	}
	if !sameChain(certificate, s.certificate.Load()) {
		s.certificate.Store(certificate)
	}
	if time.Until(certificate.Leaf.NotAfter) < min(expiryWarning, validityPeriod(certificate)/4) {
		return fault.New(fault.Unavailable, "%s has not been renewed", s.CertificateFile).Try("replace the files; the node reads them by itself")
	}
	return nil
}

// readHostFiles is like readFiles, but also finds files in a folder that is hidden from the node's
// service, such as /tmp.
func (s *site) readHostFiles() (certificate *tls.Certificate, err error) {
	err = s.machine.WithHostFiles(func() error {
		certificate, err = s.readFiles()
		return err
	})
	return certificate, err
}

// readFiles reads and checks the certificate and key files that the settings name.
func (s settings) readFiles() (*tls.Certificate, error) {
	chain, err := readPEM(s.CertificateFile)
	if err != nil {
		return nil, err
	}
	keyFile := cmp.Or(s.KeyFile, s.CertificateFile)
	key, err := readPEM(keyFile)
	switch {
	case err != nil:
		return nil, err
	case !bytes.Contains(chain, []byte("BEGIN CERTIFICATE-")):
		return nil, fault.New(fault.Invalid, "%s holds no certificate", s.CertificateFile).Try("--cert with the chain, and --key with its private key")
	case !bytes.Contains(key, []byte("PRIVATE KEY-")):
		return nil, fault.New(fault.Invalid, "%s holds no private key", keyFile).Try("--key FILE")
	case bytes.Contains(key, []byte("ENCRYPTED")):
		return nil, fault.New(fault.Invalid, "the key in %s has a passphrase", keyFile).Try("a copy without one, from openssl pkey")
	}

	certificate, err := parseKeyPairFor(s.Name, chain, key)
	if err != nil {
		return nil, err
	}

	// crypto/tls silently skips PEM blocks that it cannot decode, so compare the counts.
	if len(certificate.Certificate) != bytes.Count(chain, []byte("BEGIN CERTIFICATE-")) {
		return nil, fault.New(fault.Invalid, "a certificate in %s is cut off or damaged", s.CertificateFile).Try("copy the file again")
	}
	if notBefore := certificate.Leaf.NotBefore; time.Now().Before(notBefore) {
		return nil, fault.New(fault.Invalid, "the certificate is not valid before %s", formatTime(notBefore)).Try("again then, or set this machine's clock")
	}
	return certificate, nil
}

// readPEM reads a PEM file and returns it in normal form. It accepts files as editors and shells
// save them: in UTF-8 or UTF-16, with any line ends, indented, or concatenated without a line
// break.
func readPEM(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxFileSize) {
		return nil, fault.New(fault.Invalid, "%s is not an ordinary file of at most 1 MiB", path).Try("the path of a PEM file")
	}
	data, err := os.ReadFile(path) // only root or the node's own user can have chosen this path
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err).Try("a file that the node can read")
	}
	if len(data) == 0 {
		return nil, fault.New(fault.Invalid, "%s is empty", path).Try("copy the file again")
	}

	text := string(textfile.DecodeLenient(data))
	if !strings.Contains(text, "-----BEGIN ") {
		return nil, fault.New(fault.Invalid, "%s is not in PEM form", path).Try("convert it with openssl x509, pkey or pkcs12, or save it as UTF-8")
	}

	var normalized []byte
	for line := range strings.Lines(strings.NewReplacer("\r", "\n", "\ufeff", "", "-----BEGIN ", "\n-----BEGIN ").Replace(text)) {
		normalized = append(normalized, strings.TrimSpace(line)+"\n"...)
	}
	return normalized, nil
}

// parseKeyPairFor parses a chain and its key from PEM. It checks that the certificate is for name
// and has not expired.
func parseKeyPairFor(name string, chain, key []byte) (*tls.Certificate, error) {
	certificate, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, fault.New(fault.Invalid, "the certificate and the key cannot be used: %w", err).Try("a chain that begins with the certificate of this key")
	}

	leaf := certificate.Leaf
	if leaf.VerifyHostname(name) != nil {
		return nil, fault.New(fault.Invalid, "the certificate is for %.200q, and not for %s", strings.Join(leaf.DNSNames, ", "), name).
			Try("one that has %s as a subject alternative name", name)
	}
	if time.Now().After(leaf.NotAfter) {
		return nil, fault.New(fault.Invalid, "the certificate expired on %s", formatTime(leaf.NotAfter)).Try("renew it, or set this machine's clock")
	}
	return &certificate, nil
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }
