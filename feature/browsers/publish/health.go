package publish

import (
	"fmt"
	"time"

	"warren/node/problem"
)

// The states of a certificate, as Publication has them.
const (
	ordering       = "ordering"
	missing        = "missing"
	valid          = "valid"
	renewalFailing = "renewal-failing"
	expired        = "expired"
)

// health is how a site's certificate stands.
type health struct {
	state   string
	expires time.Time // zero without a certificate
	// cause and hint explain the last attempt to get a certificate, if that has failed.
	cause, hint string
}

func (s *site) health() (h health) {
	if failure := s.failure.Load(); failure != nil {
		h.cause = failure.Message
		h.hint = failure.Hint
	}
	if certificate := s.certificate.Load(); certificate != nil {
		h.expires = certificate.Leaf.NotAfter
	}
	inForce := time.Now().Before(h.expires)
	switch {
	case h.cause == "" && inForce && s.ownCertificate() != nil:
		h.state = valid
	case h.cause == "":
		h.state = ordering
	case inForce:
		h.state = renewalFailing
	case h.expires.IsZero():
		h.state = missing
	default:
		h.state = expired
	}
	return h
}

func (h health) summary(name string) string {
	switch h.state {
	case valid:
		return fmt.Sprintf("the certificate of %s is valid until %s", name, moment(h.expires))
	case renewalFailing:
		return fmt.Sprintf("the certificate of %s expires on %s, and its renewal fails: %s", name, moment(h.expires), h.cause)
	case ordering:
		return fmt.Sprintf("a certificate for %s is being ordered", name)
	}
	return fmt.Sprintf("%s has no valid certificate, so browsers cannot connect: %s", name, h.cause)
}

// Problems reports a certificate that is missing or cannot be renewed.
func (p *Publisher) Problems() []problem.Problem {
	s, err := p.current()
	if err != nil || s.Name == "" { // Run reports the error
		return nil
	}
	h := s.health()
	if h.cause == "" {
		return nil
	}
	found := problem.Problem{
		Code: problem.NoCertificate, Severity: problem.Critical, Target: problem.Here,
		Summary: h.summary(s.Name), Hint: h.hint, Args: []string{s.Name, h.cause},
	}
	if h.state == renewalFailing {
		found.Code = problem.CertificateNotRenewed
		found.Severity = problem.Warning
	}
	return []problem.Problem{found}
}
