package main

import (
	"slices"

	"github.com/spf13/cobra"

	"warren/internal/webproxy"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/statedir"
)

// proxyFlags name the web proxy of join and install.
type proxyFlags struct{ url, secretFile string }

func (p *proxyFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&p.url, "proxy", "", "web proxy for controllers and relays, which is kept for the node: http://[USER@]HOST:PORT, or off")
	cmd.Flags().StringVar(&p.secretFile, "secret-file", "", "a file with the proxy's password; - is standard input")
}

// proxyOf is the proxy that the flags name, or else the one that the node would use; nil is none.
func (a *app) proxyOf(h statedir.Files, flags proxyFlags) (*webproxy.Proxy, error) {
	if flags.secretFile != "" && (flags.url == "" || flags.url == webproxy.Off) {
		return nil, fault.New(fault.Invalid, "--secret-file is for the password of a proxy").Try("--proxy http://USER@HOST:PORT --secret-file FILE")
	}
	if flags.url == "" {
		up, _ := platform.ReadConfig(h.Dir().Config()) // up tells of its mistakes
		via, err := h.Proxy(up.Proxy)
		if up.Proxy == "" && err != nil { // joining says what is wrong with the folder
			return webproxy.FromEnvironment(), nil
		}
		return via, err
	}
	via, err := h.Proxy(flags.url)
	if err != nil || flags.secretFile == "" {
		return via, err
	}
	password, err := a.readSecret(flags.secretFile)
	if err != nil {
		return nil, err
	}
	if err := via.SetPassword(string(password)); err != nil {
		return nil, fault.New(fault.Invalid, "--proxy: %w", err)
	}
	return via, nil
}

// keepProxy stores the proxy that the flags name. A service does not get this environment, so the
// proxy of that is stored too, if it is for one of these controllers.
func (a *app) keepProxy(h statedir.Files, flags proxyFlags, via *webproxy.Proxy, controllers ...statedir.Controller) error {
	used := slices.ContainsFunc(controllers, func(c statedir.Controller) bool {
		proxied, direct := via.RoutesTo(c.Address)
		return proxied && direct
	})
	if flags.url == "" && !used {
		return nil
	}
	if err := h.Dir().Create(); err != nil {
		return err
	}
	if err := h.SaveProxy(via); err != nil {
		return err
	}
	if via != nil {
		a.say("The proxy %s is kept for the node.", via)
	}
	if h.Dir().Answers() {
		a.say("Restart the node, so that it takes the new setting of the proxy.")
	}
	return nil
}
