package publish

import (
	"context"
	"strings"
	"time"

	"warren/consensus/trust"
	"warren/node/fault"
)

// Address is where browsers reach this machine.
type Address struct {
	Name string
	Port int
	// Origin is https://NAME, with the port unless that is 443.
	Origin  string
	Ingress trust.Device
}

// Address returns this machine's public address. If browsers cannot open any page there, it returns
// an error that says what to do.
func (p *Publisher) Address() (Address, error) {
	s, err := p.currentSite()
	if err != nil {
		return Address{}, err
	}
	if s.Name == "" || !s.technicianHasAccess() {
		return Address{}, fault.New(fault.Conflict, "this machine has no public name, so no other browser can reach it").Try("warren console publish --via INGRESS").
			Says(fault.NotPublished)
	}
	if certificate := s.certificate.Load(); certificate == nil || time.Now().After(certificate.Leaf.NotAfter) {
		return Address{}, fault.New(fault.Unavailable, "%s has no valid certificate", s.Name).Try("warren doctor").Says(fault.NotPublished)
	}

	ingress, err := s.ingressDevice()
	return Address{Name: s.Name, Port: s.Port, Origin: strings.TrimSuffix(s.publicURL(), "/"), Ingress: ingress}, err
}

func (s *site) ingressDevice() (trust.Device, error) {
	device, ok := s.machine.Shown().Device(s.Ingress)
	if !ok || device.Gone() {
		return device, fault.New(fault.NotFound, "the ingress is no longer in the mesh").Try(republishHint).Says(fault.NotPublished)
	}
	return device, nil
}

// CheckCAA returns nil if the CAA records keep the ingress from getting a certificate.
func (p *Publisher) CheckCAA(ctx context.Context) error {
	s, err := p.currentSite()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, examineTimeout)
	defer cancel()
	_, err = s.checkCAA(ctx)
	return err
}
