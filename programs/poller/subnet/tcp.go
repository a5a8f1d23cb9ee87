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
	// rawPort is where printers print whatever they get, and where node_exporter listens.
	rawPort = 9100

	browseWait = 3 * time.Second
	maxPage    = 32 << 10
)

// tcpPorts returns the ports that are tried, beginning with the one that suits a tcp source best.
func tcpPorts() []uint16 { return []uint16{22, 443, 80, 8080, 445, 3389, ippPort, lpdPort, rawPort} }

// connect finds out whether a TCP port is open. It sends no data. A refusal also shows that the
// host is there.
func (s *sweep) connect(ctx context.Context, to netip.AddrPort) {
	conn, err := s.source.Dialer.DialContext(ctx, "tcp4", to.String())
	switch {
	case err == nil:
		conn.Close()
		s.updateHost(to.Addr(), func(h *host) {
			h.ports = append(h.ports, to.Port())
			h.addMethod("tcp")
		})
	case errors.Is(err, syscall.ECONNREFUSED) && !to.Addr().IsLoopback():
		s.updateHost(to.Addr(), func(h *host) { h.addMethod("tcp") })
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENOBUFS):
		s.fail(err)
	}
}

// browse asks the web servers of a host what it is.
func (s *sweep) browse(ctx context.Context, known host) {
	ctx, cancel := context.WithTimeout(ctx, browseWait)
	defer cancel()
	var work sync.WaitGroup
	defer work.Wait()
	a := known.address
	for _, port := range known.ports {
		if site, ok := map[uint16]string{443: "https://%s", 80: "http://%s", 8080: "http://%s:8080"}[port]; ok {
			work.Go(func() { s.readSite(ctx, a, fmt.Sprintf(site, a)) })
		} else if port == rawPort && !known.mayPrint() {
			work.Go(func() { s.readExporter(ctx, a) })
		}
	}
	// The host chooses the location, so it may name only itself, and no port that prints.
	if u, err := url.Parse(known.location); err == nil && u.Hostname() == a.String() && !isPrintingPort(u.Port()) {
		work.Go(func() {
			page, _ := s.get(ctx, known.location)
			s.updateHost(a, func(h *host) { h.readUPnP(page) })
		})
	}
}

// isPrintingPort reports whether a printer may print what it gets on a port. Print servers with
// several printers count up from rawPort.
func isPrintingPort(port string) bool {
	port = strings.TrimLeft(port, "0")
	return port == "515" || (len(port) == 4 && strings.HasPrefix(port, "910"))
}

// get returns the start of a page, which is nil unless the status is 200, and the fingerprint of
// the server's certificate.
func (s *sweep) get(ctx context.Context, address string) (page []byte, fingerprint string) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, ""
	}
	transport := &http.Transport{
		DialContext: func(_ context.Context, network, address string) (net.Conn, error) {
			return s.source.Dialer.DialContext(ctx, network, address)
		},
		TLSClientConfig:     &tls.Config{InsecureSkipVerify: true}, //nolint:forbidigo // nothing secret is sent, and nothing is trusted
		TLSHandshakeTimeout: browseWait, DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: maxPage,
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
		page, _ = io.ReadAll(io.LimitReader(res.Body, maxPage)) // its start is enough
	}
	return page, fingerprint
}

// readSite finds out whether a web server is a Redfish service, or else has a start page.
func (s *sweep) readSite(ctx context.Context, a netip.Addr, site string) {
	var root struct{ RedfishVersion, Product string }
	if page, fingerprint := s.get(ctx, site+"/redfish/v1/"); json.Unmarshal(page, &root) == nil && root.RedfishVersion != "" {
		s.updateHost(a, func(h *host) {
			if h.fingerprint == "" { // a site with TLS is never replaced, so that the login uses TLS if it can
				h.redfish = site
				h.fingerprint = fingerprint
			}
			h.model.offer(byRedfish, root.Product)
		})
	} else if page, _ := s.get(ctx, site+"/"); page != nil {
		s.updateHost(a, func(h *host) { h.site = max(h.site, site) }) // this prefers https to http
	}
}

// readExporter finds out whether an exporter or a printer listens on rawPort. It first sends a
// single NUL, which printers take as padding and a web server refuses. Only a web server then gets
// a request.
func (s *sweep) readExporter(ctx context.Context, a netip.Addr) {
	address := netip.AddrPortFrom(a, rawPort).String()
	conn, err := s.source.Dialer.DialContext(ctx, "tcp4", address)
	if err != nil {
		return
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	_, _ = conn.Write([]byte{0}) // if this or the next call fails, nothing is read
	_ = conn.(*net.TCPConn).CloseWrite()
	if answer, _ := io.ReadAll(io.LimitReader(conn, 5)); string(answer) != "HTTP/" {
		s.updateHost(a, func(h *host) { h.class.offer(byPorts, "printer") })
	} else if page, _ := s.get(ctx, "http://"+address+"/metrics"); bytes.Contains(page, []byte("# TYPE ")) {
		s.updateHost(a, func(h *host) { h.exporter = "http://" + address + "/metrics" })
	}
}

// mayPrint reports whether anything other than the raw port suggests a printer.
func (h *host) mayPrint() bool {
	return h.class.text == "printer" || slices.Contains(h.ports, lpdPort) || slices.Contains(h.ports, ippPort)
}

// readUPnP reads a device description (UPnP Device Architecture 2.0, 2.3).
func (h *host) readUPnP(page []byte) {
	var root struct {
		Type  string `xml:"device>deviceType"`
		Name  string `xml:"device>friendlyName"`
		Model string `xml:"device>modelName"`
	}
	_ = xml.Unmarshal(page, &root) // a page that was cut still has its first elements
	h.name.offer(bySSDP, root.Name)
	h.model.offer(bySSDP, root.Model)
	if strings.Contains(root.Type, ":Printer:") {
		h.class.offer(bySSDP, "printer")
	}
}
