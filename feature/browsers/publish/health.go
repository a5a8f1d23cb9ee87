package publish

import (
	"fmt"
	"time"

	"warren/node/problem"
)

// The states of a certificate. These values appear in browserv1.Publication.
const (
	stateOrdering       = "ordering"
	stateMissing        = "missing"
	stateValid          = "valid"
	stateRenewalFailing = "renewal-failing"
	stateExpired        = "expired"
)

// certificateHealth is the condition of a site's certificate.
type certificateHealth struct {
	state   string
	expires time.Time // zero without a certificate
	// cause and hint explain why the last attempt to get a certificate failed. They are empty if it
	// did not fail.
	cause, hint string
}

func (s *site) certificateHealth() (h certificateHealth) {
	if failure := s.failure.Load(); failure != nil {
		h.cause = failure.Message
		h.hint = failure.Hint
	}
	if certificate := s.certificate.Load(); certificate != nil {
		h.expires = certificate.Leaf.NotAfter
	}

	// Without a failure, the certificate is either valid or still being ordered. After a failure,
	// the state depends on whether an earlier certificate exists and is still valid.
	isUnexpired := time.Now().Before(h.expires)
	switch {
	case h.cause == "" && isUnexpired && s.ownCertificate() != nil:
		h.state = stateValid
	case h.cause == "":
		h.state = stateOrdering
	case isUnexpired:
		h.state = stateRenewalFailing
	case h.expires.IsZero():
		h.state = stateMissing
	default:
		h.state = stateExpired
	}
	return h
}

func (h certificateHealth) summary(name string) string {
	switch h.state {
	case stateValid:
		return fmt.Sprintf("the certificate of %s is valid until %s", name, formatTime(h.expires))
	case stateRenewalFailing:
		return fmt.Sprintf("the certificate of %s expires on %s, and its renewal fails: %s", name, formatTime(h.expires), h.cause)
	case stateOrdering:
		return fmt.Sprintf("a certificate for %s is being ordered", name)
	}
	return fmt.Sprintf("%s has no valid certificate, so browsers cannot connect: %s", name, h.cause)
}

// Problems reports a certificate that is missing or cannot be renewed.
func (p *Publisher) Problems() []problem.Problem {
	s, err := p.currentSite()
	if err != nil || s.Name == "" { // Run reports the error
		return nil
	}
	h := s.certificateHealth()
	if h.cause == "" {
		return nil
	}

	found := problem.Problem{
		Code: problem.NoCertificate, Severity: problem.Critical, Target: problem.Here,
		Summary: h.summary(s.Name), Hint: h.hint, Args: []string{s.Name, h.cause},
	}
	if h.state == stateRenewalFailing {
		found.Code = problem.CertificateNotRenewed
		found.Severity = problem.Warning
	}
	return []problem.Problem{found}
}
