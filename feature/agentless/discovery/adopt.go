package discovery

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/consensus/trust"
	"warren/fleet/source"
	"warren/node/client"
	"warren/node/fault"
)

// Adopt implements DiscoveryService. If a single address cannot be adopted, that is the call's
// error. With several, each problem is listed in the response.
func (x service) Adopt(ctx context.Context, req *agentlessv1.AdoptRequest) (*agentlessv1.AdoptResponse, error) {
	single := len(req.GetAddresses()) == 1
	switch {
	case req.GetAll() == (len(req.GetAddresses()) > 0):
		return nil, fault.New(fault.Invalid, "either addresses or --all are needed").Try("warren discover adopt 10.1.0.2")
	case !single && (req.GetName() != "" || len(req.GetOptions()) > 0):
		return nil, fault.New(fault.Invalid, "a name or a login is for a single address").Try("one command for each")
	case req.GetKind() != "" && !targetsOneHost(source.KindOf(req.GetKind())):
		return nil, fault.New(fault.Invalid, "a host cannot be adopted as the kind %.40q", req.GetKind()).Try("warren sources kinds")
	}
	s, err := x.surveyForAdmin(ctx, req.GetSite())
	if err != nil {
		return nil, err
	}
	hosts, err := s.candidates(ctx, req)
	if err != nil {
		return nil, err
	}
	out := &agentlessv1.AdoptResponse{}
	for _, n := range s.subnets {
		if problem := errorText(cmp.Or(n.refusal, n.failure)); problem != "" {
			out.Adopted = append(out.Adopted, &agentlessv1.Adopted{Address: n.prefix.String(), Problem: problem})
		}
	}
	// Once the controllers refuse, for example because of the author's quota, the rest is not tried.
	var refusal error
	for _, h := range hosts {
		save, err := sourceFor(h, req)
		err = cmp.Or(err, refusal)
		if err == nil {
			_, err = s.Sources.Save(ctx, save)
			if fault.KindOf(err) == fault.Unavailable {
				refusal = err
			}
		}
		if err != nil && single {
			return nil, err
		}
		draft := save.GetSource()
		out.Adopted = append(out.Adopted, &agentlessv1.Adopted{Address: h.GetHost().GetAddress(), Name: draft.GetName(), Kind: draft.GetKind(), Target: draft.GetTarget(), Problem: errorText(err)})
	}
	return out, nil
}

// candidates returns the hosts that a request is about. It first sweeps the subnets or addresses
// that have not been swept yet, or not with the SNMP community that the request brings.
func (s *survey) candidates(ctx context.Context, req *agentlessv1.AdoptRequest) (out []foundHost, err error) {
	var community []byte
	if req.GetOptions()["username"] == "" && cmp.Or(req.GetKind(), "snmp") == "snmp" {
		community = req.GetSecret()
	}
	if !req.GetAll() {
		if s.subnets, err = s.subnetsHolding(ctx, req.GetAddresses(), community); err != nil {
			return nil, err
		}
	}
	s.forEachSweepable(func(n *subnet) {
		if req.GetAll() && len(community) == 0 {
			s.fetchLastSweep(ctx, n)
		}
		if n.lastSweep.GetTime() == 0 {
			s.sweep(ctx, n, community)
		}
	})
	if err := s.errIfNoneUsable(); err != nil {
		return nil, err
	}
	all, err := s.hosts(ctx)
	if err != nil || req.GetAll() {
		return slices.DeleteFunc(all, func(h foundHost) bool { return h.GetMember() != "" || len(h.GetSources()) > 0 }), err
	}
	for _, a := range req.GetAddresses() {
		i := slices.IndexFunc(all, func(h foundHost) bool { return slices.Contains(addressesOf(h.GetHost()), a) })
		if i < 0 {
			return nil, fault.New(fault.NotFound, "nothing answers at %s", a).Try("warren discover, or warren sources add for a device that is off")
		}
		if !slices.Contains(out, all[i]) {
			out = append(out, all[i])
		}
	}
	return out, nil
}

// subnetsHolding returns the subnets that hold some addresses. If the last sweep does not tell what
// an address is, a subnet of that single address is returned instead, so that the next sweep sends
// the community to no other host.
func (s *survey) subnetsHolding(ctx context.Context, addresses []string, community []byte) (out []*subnet, _ error) {
	recalled := map[*subnet]bool{}
	for _, text := range addresses {
		a, err := netip.ParseAddr(text)
		if err != nil || !a.Is4() {
			return nil, fault.New(fault.Invalid, "%.50q is not an IPv4 address", text).Try("one that warren discover lists")
		}
		holders := slices.DeleteFunc(slices.Clone(s.subnets), func(n *subnet) bool { return !n.prefix.Contains(a) })
		if len(holders) == 0 {
			return nil, fault.New(fault.NotFound, "no signed route or subnet holds %s", a).Try("warren sources add KIND NAME %s", a)
		}
		n := holders[0]
		if slices.ContainsFunc(holders, func(other *subnet) bool {
			return trust.SiteLabel(other.source.GetSite()) != trust.SiteLabel(n.source.GetSite())
		}) {
			return nil, fault.New(fault.Invalid, "several sites have the address %s", a).Try("again with --site")
		}
		if !recalled[n] && n.refusal == nil {
			s.fetchLastSweep(ctx, n)
			recalled[n] = true
		}
		identified := slices.ContainsFunc(n.lastSweep.GetHosts(), func(k *agentlessv1.KeptHost) bool {
			h := k.GetHost()
			kindIsSettled := len(community) == 0 || h.GetKind() == "snmp" || source.KindOf(h.GetKind()).GetNeedsSecret()
			return kindIsSettled && slices.Contains(addressesOf(h), text)
		})
		if !identified {
			single := netip.PrefixFrom(a, a.BitLen())
			n = &subnet{prefix: single, source: n.draftSource(subnetKind, single.String())}
		}
		if !slices.Contains(out, n) {
			out = append(out, n)
		}
	}
	return out, nil
}

// sourceFor returns the request that saves a source for a host. It also returns the request
// together with an error, so that the caller can list what was proposed.
func sourceFor(f foundHost, req *agentlessv1.AdoptRequest) (*agentlessv1.SaveRequest, error) {
	h := f.GetHost()
	address := h.GetAddress()
	kind := source.KindOf(cmp.Or(req.GetKind(), h.GetKind()))
	s := f.subnet.draftSource(kind.GetName(), h.GetTarget())
	s.Name = cmp.Or(req.GetName(), f.GetName())
	s.Tags = req.GetTags()
	s.Options = map[string]string{}
	if kind.GetName() == h.GetKind() {
		maps.Copy(s.Options, h.GetOptions())
	} else {
		s.Target = targetOf(kind, h)
	}
	maps.Copy(s.Options, req.GetOptions())
	save := &agentlessv1.SaveRequest{Source: s, DryRun: req.GetDryRun()}
	// A community goes only to SNMP, and a password only to the one host that it was given for.
	if len(req.GetSecret()) > 0 && (kind.GetName() == "snmp" || s.GetOptions()["username"] != "") {
		save.Secret = req.GetSecret()
	}
	target, _ := source.ParseTarget(kind, s.GetTarget())
	switch explicit := req.GetKind() != "" || req.GetName() != ""; {
	case f.GetMember() != "" && !explicit:
		return save, fault.New(fault.Conflict, "%s is the member %s", address, f.GetMember()).Try("--kind, to poll it as well")
	case len(f.GetSources()) > 0 && !explicit:
		return save, fault.New(fault.Conflict, "%s is polled already, by %s", address, strings.Join(f.GetSources(), ", ")).Try("--kind, to poll it in another way too")
	case kind == nil && h.GetKind() != "":
		return save, fault.New(fault.Invalid, "%s needs the kind %.40q, which this machine does not know", address, h.GetKind()).Try("again after upgrading it")
	case kind == nil:
		return save, fault.New(fault.Invalid, "%s answers nothing that could be polled", address).Try("again once its firewall lets ping through")
	case target.Host != address: // a poller has proposed the target, and the admin is about to sign it
		return save, fault.New(fault.Invalid, "%s has no target for the kind %s", address, kind.GetName()).Try("warren sources add %s NAME TARGET", kind.GetName())
	case save.Secret == nil && kind.GetNeedsSecret():
		return save, fault.New(fault.Invalid, "%s needs a login for %s", address, kind.GetName()).Because(client.SecretNeeded).
			Try("warren discover adopt %s --username USER --secret-file FILE", address)
	case save.Secret == nil && kind.GetName() == "snmp" && f.subnet.lastSweep.GetSecret():
		return save, fault.New(fault.Invalid, "%s needs the community that it was found with", address).Because(client.SecretNeeded).Try("again with --secret-file FILE")
	}
	return save, nil
}

// targetsOneHost reports whether the target of a kind, which may be nil, is a single host.
func targetsOneHost(kind *agentlessv1.Kind) bool {
	return kind != nil && kind.GetName() != subnetKind && kind.GetTarget() != agentlessv1.TargetForm_TARGET_FORM_REGION
}

// targetOf makes up a target for a host that is adopted as another kind than the sweep has
// proposed.
func targetOf(kind *agentlessv1.Kind, h *agentlessv1.Host) string {
	switch ports := h.GetPorts(); {
	case kind.GetTarget() == agentlessv1.TargetForm_TARGET_FORM_URL:
		u, err := url.Parse(kind.GetExample())
		if err != nil {
			return ""
		}
		if port := u.Port(); port != "" {
			u.Host = net.JoinHostPort(h.GetAddress(), port)
			return u.String()
		} else if slices.Contains(ports, 80) && !kind.GetNeedsSecret() {
			return "http://" + h.GetAddress() + "/"
		}
		return "https://" + h.GetAddress() + "/"
	case kind.GetTarget() == agentlessv1.TargetForm_TARGET_FORM_BROKER:
		return "mqtt://" + h.GetAddress()
	case kind.GetTarget() == agentlessv1.TargetForm_TARGET_FORM_HOST_PORT && kind.GetPort() == 0 && len(ports) > 0:
		return net.JoinHostPort(h.GetAddress(), strconv.Itoa(int(ports[0])))
	}
	return h.GetAddress()
}
