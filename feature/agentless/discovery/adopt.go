package discovery

import (
	"cmp"
	"context"
	"fmt"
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

// Adopt implements DiscoveryService. It adds a source for each host that the request selects, so
// that the host gets polled. If the request has a single address, a failure is returned as the
// error. Otherwise each problem is listed in the response.
func (svc service) Adopt(ctx context.Context, req *agentlessv1.AdoptRequest) (*agentlessv1.AdoptResponse, error) {
	isSingleAddress := len(req.GetAddresses()) == 1
	switch {
	// The request has both --all and addresses, or neither.
	case req.GetAll() == (len(req.GetAddresses()) > 0):
		return nil, fault.New(fault.Invalid, "either addresses or --all are needed").Try("warren discover adopt 10.1.0.2")
	case !isSingleAddress && (req.GetName() != "" || len(req.GetOptions()) > 0):
		return nil, fault.New(fault.Invalid, "a name or a login is for a single address").Try("one command for each")
	case req.GetKind() != "" && !targetsOneHost(source.KindOf(req.GetKind())):
		return nil, fault.New(fault.Invalid, "a host cannot be adopted as the kind %.40q", req.GetKind()).Try("warren sources kinds")
	}

	s, err := svc.surveyForAdmin(ctx, req.GetSite())
	if err != nil {
		return nil, err
	}
	hosts, err := s.hostsToAdopt(ctx, req)
	if err != nil {
		return nil, err
	}

	out := &agentlessv1.AdoptResponse{}
	for _, lan := range s.subnets {
		if problem := errorText(cmp.Or(lan.unsweepableErr, lan.sweepErr)); problem != "" {
			out.Adopted = append(out.Adopted, &agentlessv1.Adopted{Address: lan.prefix.String(), Problem: problem})
		}
	}

	// Once the controllers are unavailable or refuse, for example because of the author's quota,
	// the remaining hosts are not tried.
	var unavailableErr error
	for _, h := range hosts {
		save, err := saveRequestFor(h, req)
		err = cmp.Or(err, unavailableErr)
		if err == nil {
			_, err = s.Sources.Save(ctx, save)
			if fault.KindOf(err) == fault.Unavailable {
				unavailableErr = err
			}
		}
		if err != nil && isSingleAddress {
			return nil, err
		}

		draft := save.GetSource()
		out.Adopted = append(out.Adopted, &agentlessv1.Adopted{Address: h.GetHost().GetAddress(), Name: draft.GetName(), Kind: draft.GetKind(), Target: draft.GetTarget(), Problem: errorText(err)})
	}
	return out, nil
}

// hostsToAdopt returns the hosts that a request selects. It first sweeps (scans) the subnets or
// addresses that have not been swept yet, or not with the SNMP community in the request.
func (s *survey) hostsToAdopt(ctx context.Context, req *agentlessv1.AdoptRequest) (selected []foundHost, err error) {
	// The request's secret is an SNMP community, unless it comes with a user name or another kind.
	var community []byte
	if req.GetOptions()["username"] == "" && cmp.Or(req.GetKind(), "snmp") == "snmp" {
		community = req.GetSecret()
	}

	if !req.GetAll() {
		if s.subnets, err = s.subnetsForAddresses(ctx, req.GetAddresses(), community); err != nil {
			return nil, err
		}
	}

	// With --all and no community, the last saved sweep will do. A subnet that still has no sweep
	// is swept now.
	s.forEachSweepable(func(lan *subnet) {
		if req.GetAll() && len(community) == 0 {
			s.fetchLastSweep(ctx, lan)
		}
		if lan.lastSweep.GetTime() == 0 {
			s.sweepNow(ctx, lan, community)
		}
	})
	if err := s.errIfNoneUsable(); err != nil {
		return nil, err
	}

	all, err := s.foundHosts(ctx)
	// With --all, leave out the hosts that are members or are polled already.
	if err != nil || req.GetAll() {
		return slices.DeleteFunc(all, func(h foundHost) bool { return h.GetMember() != "" || len(h.GetSources()) > 0 }), err
	}

	for _, a := range req.GetAddresses() {
		i := slices.IndexFunc(all, func(h foundHost) bool { return slices.Contains(addressesOf(h.GetHost()), a) })
		if i < 0 {
			return nil, fault.New(fault.NotFound, "nothing answers at %s", a).Try("warren discover, or warren sources add for a device that is off").
				Says(fault.NothingAnswers, fmt.Sprint(a))
		}
		if !slices.Contains(selected, all[i]) {
			selected = append(selected, all[i])
		}
	}
	return selected, nil
}

// subnetsForAddresses returns the subnets that contain the given addresses. If a subnet's last
// sweep has not identified the host at an address, a subnet of that single address is returned
// instead. Sweeping it then sends the community to no other host.
func (s *survey) subnetsForAddresses(ctx context.Context, addresses []string, community []byte) (out []*subnet, _ error) {
	fetched := map[*subnet]bool{}
	for _, text := range addresses {
		address, err := netip.ParseAddr(text)
		if err != nil || !address.Is4() {
			return nil, fault.New(fault.Invalid, "%.50q is not an IPv4 address", text).Try("one that warren discover lists")
		}

		containing := slices.DeleteFunc(slices.Clone(s.subnets), func(n *subnet) bool { return !n.prefix.Contains(address) })
		if len(containing) == 0 {
			return nil, fault.New(fault.NotFound, "no signed route or subnet holds %s", address).Try("warren sources add KIND NAME %s", address)
		}
		lan := containing[0]
		if slices.ContainsFunc(containing, func(other *subnet) bool {
			return trust.SiteLabel(other.source.GetSite()) != trust.SiteLabel(lan.source.GetSite())
		}) {
			return nil, fault.New(fault.Invalid, "several sites have the address %s", address).Try("again with --site")
		}

		if !fetched[lan] && lan.unsweepableErr == nil {
			s.fetchLastSweep(ctx, lan)
			fetched[lan] = true
		}

		identified := slices.ContainsFunc(lan.lastSweep.GetHosts(), func(kept *agentlessv1.KeptHost) bool {
			h := kept.GetHost()
			// A host that was not found to speak SNMP may still do so with the request's community.
			kindIsSettled := len(community) == 0 || h.GetKind() == "snmp" || source.KindOf(h.GetKind()).GetNeedsSecret()
			return kindIsSettled && slices.Contains(addressesOf(h), text)
		})
		if !identified {
			single := netip.PrefixFrom(address, address.BitLen())
			lan = &subnet{prefix: single, source: lan.draftSource(subnetKind, single.String())}
		}

		if !slices.Contains(out, lan) {
			out = append(out, lan)
		}
	}
	return out, nil
}

// saveRequestFor returns the request that saves a source for a host. It returns the request even
// together with an error, so that the caller can list what was proposed.
func saveRequestFor(found foundHost, req *agentlessv1.AdoptRequest) (*agentlessv1.SaveRequest, error) {
	h := found.GetHost()
	address := h.GetAddress()
	kind := source.KindOf(cmp.Or(req.GetKind(), h.GetKind()))

	draft := found.subnet.draftSource(kind.GetName(), h.GetTarget())
	draft.Name = cmp.Or(req.GetName(), found.GetName())
	draft.Tags = req.GetTags()
	draft.Options = map[string]string{}
	if kind.GetName() == h.GetKind() {
		maps.Copy(draft.Options, h.GetOptions())
	} else {
		draft.Target = guessTarget(kind, h)
	}
	maps.Copy(draft.Options, req.GetOptions())

	save := &agentlessv1.SaveRequest{Source: draft, DryRun: req.GetDryRun()}
	// A community is used only for SNMP, and a password only for the one host that it was given
	// for.
	if len(req.GetSecret()) > 0 && (kind.GetName() == "snmp" || draft.GetOptions()["username"] != "") {
		save.Secret = req.GetSecret()
	}

	target, _ := source.ParseTarget(kind, draft.GetTarget())
	switch explicit := req.GetKind() != "" || req.GetName() != ""; {
	case found.GetMember() != "" && !explicit:
		return save, fault.New(fault.Conflict, "%s is the member %s", address, found.GetMember()).Try("--kind, to poll it as well").
			Says(fault.KnownAlready, fmt.Sprint(address), found.GetMember())
	case len(found.GetSources()) > 0 && !explicit:
		return save, fault.New(fault.Conflict, "%s is polled already, by %s", address, strings.Join(found.GetSources(), ", ")).Try("--kind, to poll it in another way too").
			Says(fault.KnownAlready, fmt.Sprint(address), strings.Join(found.GetSources(), ", "))
	case kind == nil && h.GetKind() != "":
		return save, fault.New(fault.Invalid, "%s needs the kind %.40q, which this machine does not know", address, h.GetKind()).Try("again after upgrading it").
			Says(fault.ThisOutdated)
	case kind == nil:
		return save, fault.New(fault.Invalid, "%s answers nothing that could be polled", address).Try("again once its firewall lets ping through").
			Says(fault.NothingAnswers, fmt.Sprint(address))
	case target.Host != address: // A poller has proposed the target, so check it before the admin signs it.
		return save, fault.New(fault.Invalid, "%s has no target for the kind %s", address, kind.GetName()).Try("warren sources add %s NAME TARGET", kind.GetName())
	case save.Secret == nil && kind.GetNeedsSecret():
		return save, fault.New(fault.Invalid, "%s needs a login for %s", address, kind.GetName()).Because(client.SecretNeeded).
			Try("warren discover adopt %s --username USER --secret-file FILE", address).Says(fault.SecretMissing)
	case save.Secret == nil && kind.GetName() == "snmp" && found.subnet.lastSweep.GetSecret():
		return save, fault.New(fault.Invalid, "%s needs the community that it was found with", address).Because(client.SecretNeeded).Try("again with --secret-file FILE").
			Says(fault.SecretMissing)
	}
	return save, nil
}

// targetsOneHost reports whether the target of a kind, which may be nil, is a single host.
func targetsOneHost(kind *agentlessv1.Kind) bool {
	return kind != nil && kind.GetName() != subnetKind && kind.GetTarget() != agentlessv1.TargetForm_TARGET_FORM_REGION
}

// guessTarget returns a likely target for a host that is adopted as a different kind of source from
// the one that the sweep has proposed.
func guessTarget(kind *agentlessv1.Kind, h *agentlessv1.Host) string {
	switch ports := h.GetPorts(); {
	case kind.GetTarget() == agentlessv1.TargetForm_TARGET_FORM_URL:
		u, err := url.Parse(kind.GetExample())
		if err != nil {
			return ""
		}
		// Use the scheme and port of the kind's example if it has a port. Otherwise use plain HTTP
		// only if port 80 is open and no secret would be sent.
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
