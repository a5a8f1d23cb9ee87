package subnet

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	lpdPort = 515
	ippPort = 631
	// rawPrintPort is the port on which printers print everything that they receive. Prometheus'
	// node_exporter listens on the same port.
	rawPrintPort = 9100

	httpTimeout  = 3 * time.Second
	maxPageBytes = 32 << 10
)

// tcpPorts returns the ports that a sweep tries, in the order in which they suit a source of the
// kind "tcp".
func tcpPorts() []uint16 {
	return []uint16{22, 443, 80, 8080, 445, 3389, ippPort, lpdPort, rawPrintPort}
}

// probeTCPPort finds out whether a TCP port is open, without sending any data. A refused connection
// also shows that the host exists.
func (s *sweep) probeTCPPort(ctx context.Context, to netip.AddrPort) {
	conn, err := s.source.Dialer.DialContext(ctx, "tcp4", to.String())
	switch {
	case err == nil:
		conn.Close()
		s.updateHost(to.Addr(), func(h *host) {
			h.ports = append(h.ports, to.Port())
			h.markFoundBy("tcp")
		})
	// A refusal on a loopback address shows no host, since the poller's own kernel answers for all
	// such addresses.
	case errors.Is(err, syscall.ECONNREFUSED) && !to.Addr().IsLoopback():
		s.updateHost(to.Addr(), func(h *host) { h.markFoundBy("tcp") })
	// The poller has run out of sockets or buffers, so the port was not probed.
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENOBUFS):
		s.recordFailure(err)
	}
}

// probeHTTP asks a host's web servers what kind of device the host is, and waits for their answers.
func (s *sweep) probeHTTP(ctx context.Context, known host) {
	ctx, cancel := context.WithTimeout(ctx, httpTimeout)
	defer cancel()
	var work sync.WaitGroup
	defer work.Wait()

	a := known.address
	for _, port := range known.ports {
		if site, ok := map[uint16]string{443: "https://%s", 80: "http://%s", 8080: "http://%s:8080"}[port]; ok {
			work.Go(func() { s.probeSite(ctx, a, fmt.Sprintf(site, a)) })
		} else if port == rawPrintPort && !known.looksLikePrinter() {
			work.Go(func() { s.probeExporter(ctx, a) })
		}
	}

	// The host chooses the URL of its UPnP description, so fetch that URL only if it names the host
	// itself and a port that does not print.
	if u, err := url.Parse(known.upnpURL); err == nil && u.Hostname() == a.String() && !isPrintingPort(u.Port()) {
		work.Go(func() {
			page, _ := s.fetchPage(ctx, known.upnpURL)
			s.updateHost(a, func(h *host) { h.recordUPnPDescription(page) })
		})
	}
}

// isPrintingPort reports whether a printer may print the data that it receives on a port. Print
// servers with several printers use the ports from rawPrintPort upwards.
func isPrintingPort(port string) bool {
	port = strings.TrimLeft(port, "0")
	return port == "515" || (len(port) == 4 && strings.HasPrefix(port, "910"))
}

// fetchPage returns the start of a page, and the fingerprint of the server's certificate. page is
// nil unless the status is 200, and fingerprint is empty without TLS.
func (s *sweep) fetchPage(ctx context.Context, pageURL string) (page []byte, fingerprint string) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, pageURL, nil)
	if err != nil {
		return nil, ""
	}

	transport := &http.Transport{
		DialContext: func(_ context.Context, network, address string) (net.Conn, error) {
			return s.source.Dialer.DialContext(ctx, network, address)
		},
		TLSClientConfig:     &tls.Config{InsecureSkipVerify: true}, //nolint:forbidigo // nothing secret is sent, and nothing is trusted
		TLSHandshakeTimeout: httpTimeout, DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: maxPageBytes,
	}
	res, err := transport.RoundTrip(req)
	if err != nil {
		return nil, ""
	}
	defer res.Body.Close()

	if res.TLS != nil {
		fingerprint = fmt.Sprintf("%x", sha256.Sum256(res.TLS.PeerCertificates[0].Raw))
	}
	if res.StatusCode == http.StatusOK {
		// After an error, the part that was read is enough.
		page, _ = io.ReadAll(io.LimitReader(res.Body, maxPageBytes))
	}
	return page, fingerprint
}

// probeSite finds out whether a web server is a Redfish service, or else has a start page.
func (s *sweep) probeSite(ctx context.Context, a netip.Addr, siteURL string) {
	var root struct{ RedfishVersion, Product string }
	if page, fingerprint := s.fetchPage(ctx, siteURL+"/redfish/v1/"); json.Unmarshal(page, &root) == nil && root.RedfishVersion != "" {
		s.updateHost(a, func(h *host) {
			if h.fingerprint == "" { // Never replace a URL with TLS, so that the login uses TLS where it can.
				h.redfishURL = siteURL
				h.fingerprint = fingerprint
			}
			h.model.setIfBetter(rankRedfish, root.Product)
		})
	} else if page, _ := s.fetchPage(ctx, siteURL+"/"); page != nil {
		s.updateHost(a, func(h *host) { h.siteURL = max(h.siteURL, siteURL) }) // this prefers https to http
	}
}

// probeExporter finds out whether an exporter or a printer listens on rawPrintPort. It first sends
// a single NUL byte, which a printer takes as padding and a web server answers with an error. It
// sends an HTTP request only if a web server has answered.
func (s *sweep) probeExporter(ctx context.Context, a netip.Addr) {
	address := netip.AddrPortFrom(a, rawPrintPort).String()
	conn, err := s.source.Dialer.DialContext(ctx, "tcp4", address)
	if err != nil {
		return
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()

	_, _ = conn.Write([]byte{0}) // If either of these two calls fails, the read below returns nothing.
	_ = conn.(*net.TCPConn).CloseWrite()
	if answer, _ := io.ReadAll(io.LimitReader(conn, 5)); string(answer) != "HTTP/" {
		s.updateHost(a, func(h *host) { h.class.setIfBetter(rankPorts, "printer") })
	} else if page, _ := s.fetchPage(ctx, "http://"+address+"/metrics"); bytes.Contains(page, []byte("# TYPE ")) {
		s.updateHost(a, func(h *host) { h.exporterURL = "http://" + address + "/metrics" })
	}
}

// looksLikePrinter reports whether anything other than rawPrintPort suggests that the host is a
// printer.
func (h *host) looksLikePrinter() bool {
	return h.class.text == "printer" || slices.Contains(h.ports, lpdPort) || slices.Contains(h.ports, ippPort)
}

// recordUPnPDescription records the name, model and class from a device description (UPnP Device
// Architecture 2.0, 2.3).
func (h *host) recordUPnPDescription(page []byte) {
	var root struct {
		Type  string `xml:"device>deviceType"`
		Name  string `xml:"device>friendlyName"`
		Model string `xml:"device>modelName"`
	}
	_ = xml.Unmarshal(page, &root) // a truncated page still yields its first elements

	h.name.setIfBetter(rankSSDP, root.Name)
	h.model.setIfBetter(rankSSDP, root.Model)
	if strings.Contains(root.Type, ":Printer:") {
		h.class.setIfBetter(rankSSDP, "printer")
	}
}
