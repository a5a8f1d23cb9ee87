package main

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
)

// confirmSupport shows what an invite's services match and the grants that they add, and asks.
func (a *app) confirmSupport(ctx context.Context, c *client.Local, req *warrenv1.CreateInviteRequest) error {
	if req.GetSupport() == "" && len(req.GetServices()) == 0 {
		return nil
	}
	dry := proto.CloneOf(req)
	dry.DryRun = true
	r, err := c.Invites.Create(ctx, dry)
	if err != nil {
		return err
	}

	if err := a.sayMatchingHosts(ctx, c, req.GetServices(), req.GetCustomer()); err != nil || len(r.GetGrants()) == 0 {
		return err
	}
	a.say("The machine gets a tag for each service, and so does a host that is named with its site. The policy gets these grants:")
	for _, grant := range r.GetGrants() {
		a.say("    %s", grant)
	}
	return a.confirm("Sign them, and make the link?")
}

// sayMatchingHosts lists the hosts that each service without a site stands for. Those of another
// customer are out of the invited machine's reach.
func (a *app) sayMatchingHosts(ctx context.Context, c *client.Local, services []string, customer string) error {
	if len(services) == 0 {
		return nil
	}
	all, err := c.Sites.List(ctx, &gatewayv1.ListSitesRequest{RecordsOnly: true})
	if err != nil {
		return err
	}
	isOtherCustomer := func(code string) bool { return customer != "" && code != client.CustomerCode(customer) }
	sites := slices.DeleteFunc(all.GetSites(), func(s *gatewayv1.Site) bool { return slices.ContainsFunc(s.GetCustomers(), isOtherCustomer) })

	for _, service := range services {
		name, port, _ := strings.Cut(strings.ToLower(service), ":")
		name = strings.TrimSuffix(name, ".")

		var hosts []string
		for _, site := range sites {
			for _, h := range site.GetHosts() {
				fullName := h.GetName() + strings.TrimPrefix(site.GetDomain(), site.GetLabel())
				if isRouted := h.GetVirtual() != ""; isRouted && (name == h.GetName() || name == fullName) {
					hosts = append(hosts, h.GetName()+"."+site.GetLabel())
				}
			}
		}
		if hosts != nil {
			a.say("%s:%s matches %s, and later hosts of that name. To open only one, name it as in %s:%s.", name, port, strings.Join(hosts, ", "), hosts[0], port)
		}
	}
	return nil
}

// withSupport puts a level of support and its services, if there is one, behind a word.
func withSupport(word, level string, services ...string) string {
	if level == "" {
		return word
	}
	return word + " (" + strings.Join(append([]string{"support: " + level}, services...), " ") + ")"
}

// supportMeans explains a level of support to the owner of a private machine.
func supportMeans(level string) string {
	switch level {
	case "inventory":
		return "inventory only: nobody can ask for your screen, and this machine reaches no service"
	case "screen":
		return "screen sharing: technicians may ask for your screen; this machine reaches no service"
	case "services":
		return "screen sharing and services: technicians may ask for your screen, and this machine reaches company services"
	}
	return printable(level)
}
