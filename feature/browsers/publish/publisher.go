package publish

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"

	browserv1 "warren/api/warren/browser/v1"
	"warren/consensus/trust"
	"warren/feature/browsers/caa"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/platform"
)

// Publisher keeps the public name of one member.
type Publisher struct {
	Host *host.Host
	// Pages answers the requests from outside.
	Pages      http.Handler
	AskIngress func(context.Context, trust.Device) (*browserv1.DescribeResponse, error)
	HoldRoom   func(context.Context, trust.Device, *browserv1.HoldRoomRequest) (*browserv1.HoldRoomResponse, error)

	// changing lets one call at a time change the settings.
	changing sync.Mutex

	mu   sync.Mutex
	site *site // nil until the settings have been read
}

// settings are what the technician has chosen. Without a name, nothing is published.
type settings struct {
	Name    string          `json:"name,omitempty"`
	Ingress identity.NodeID `json:"ingress,omitzero"`
	// Port and Addresses say where the ingress listened when it was chosen.
	Port      int      `json:"port,omitempty"`
	Addresses []string `json:"addresses,omitempty"`
	Resolver  string   `json:"resolver,omitempty"`

	CertificateFile string `json:"certificate_file,omitempty"`
	KeyFile         string `json:"key_file,omitempty"`

	Directory string      `json:"directory,omitempty"`
	Account   caa.Account `json:"account,omitzero"`
	// AccountKey outlasts all other settings, because the CAA record names its account.
	AccountKey []byte `json:"account_key,omitempty"`
}

func (s settings) byACME() bool { return s.Directory != "" }

// source is where the certificate comes from.
func (s settings) source() string {
	if s.byACME() {
		return s.Directory
	}
	return s.CertificateFile
}

func (s settings) url() string {
	return "https://" + strings.TrimSuffix(net.JoinHostPort(s.Name, strconv.Itoa(s.Port)), ":443") + "/"
}

// Run runs the site of the settings in force, until ctx ends.
func (p *Publisher) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		s, err := p.current()
		if err != nil {
			return err
		}
		if err := s.run(ctx, p.Pages); err != nil {
			return err
		}
	}
	return nil
}

// current returns the site of the settings in force.
func (p *Publisher) current() (*site, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.site != nil {
		return p.site, nil
	}
	var stored settings
	if err := readJSON(p.Host.Machine.Files.PublicNamePath(), &stored); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fault.New(fault.Internal, "read the settings of the public name: %w", err).Try("warren console publish --via INGRESS, which writes them anew")
	}
	p.site = newSite(&p.Host.Machine, stored)
	return p.site, nil
}

// replace stores the settings of a site, and puts it in the place of the current one.
func (p *Publisher) replace(next *site) error {
	if err := writeJSON(p.Host.Machine.Files.PublicNamePath(), next.settings); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.site != nil {
		close(p.site.replaced)
	}
	p.site = next
	return nil
}

func readJSON(path string, into any) error {
	data, _, err := platform.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

// writeJSON leaves no earlier generation, which would bring back a withdrawn name or key.
func writeJSON(path string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return platform.Overwrite(path, data, 0o600)
}
