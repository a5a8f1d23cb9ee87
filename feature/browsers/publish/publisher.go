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

// Publisher keeps this machine's public name, and serves HTTPS under it.
type Publisher struct {
	Host *host.Host
	// Pages answers the requests of browsers outside the mesh.
	Pages http.Handler
	// AskIngress returns an ingress's domain, port and addresses.
	AskIngress func(context.Context, trust.Device) (*browserv1.DescribeResponse, error)
	// HoldRoom reserves a room at an ingress's TURN server.
	HoldRoom func(context.Context, trust.Device, *browserv1.HoldRoomRequest) (*browserv1.HoldRoomResponse, error)

	// changeMu lets one call at a time change the settings.
	changeMu sync.Mutex

	mu   sync.Mutex
	site *site // nil until the settings have been read
}

// settings holds the technician's choices, as they are stored on disk. If Name is empty, nothing is
// published.
type settings struct {
	Name    string          `json:"name,omitempty"`
	Ingress identity.NodeID `json:"ingress,omitzero"`
	// Port and Addresses say where the ingress listened when it was chosen.
	Port      int      `json:"port,omitempty"`
	Addresses []string `json:"addresses,omitempty"`
	// Resolver is the IP:PORT of the DNS server that checks use, or empty for the system's.
	Resolver string `json:"resolver,omitempty"`

	// These files are set if the technician supplies the certificate.
	CertificateFile string `json:"certificate_file,omitempty"`
	KeyFile         string `json:"key_file,omitempty"`

	// Directory is the URL of the ACME directory. It is set if the node orders the certificate.
	Directory string      `json:"directory,omitempty"`
	Account   caa.Account `json:"account,omitzero"`
	// AccountKey is kept when the other settings are replaced or withdrawn, because the CAA record
	// names this key's account.
	AccountKey []byte `json:"account_key,omitempty"`
}

func (s settings) usesACME() bool { return s.Directory != "" }

// certificateSource returns the ACME directory or the file that the certificate comes from.
func (s settings) certificateSource() string {
	if s.usesACME() {
		return s.Directory
	}
	return s.CertificateFile
}

func (s settings) publicURL() string {
	return "https://" + strings.TrimSuffix(net.JoinHostPort(s.Name, strconv.Itoa(s.Port)), ":443") + "/"
}

// Run runs the current site, and each site that replaces it, until ctx ends.
func (p *Publisher) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		s, err := p.currentSite()
		if err != nil {
			return err
		}
		if err := s.run(ctx, p.Pages); err != nil {
			return err
		}
	}
	return nil
}

// currentSite returns the site for the current settings. The first call reads the settings from
// disk.
func (p *Publisher) currentSite() (*site, error) {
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

// replaceSite stores the settings of next, and makes next the current site.
func (p *Publisher) replaceSite(next *site) error {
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

// writeJSON replaces the file at path. It keeps no earlier generation of the file, which could
// bring back a withdrawn name or key.
func writeJSON(path string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return platform.Overwrite(path, data, 0o600)
}
