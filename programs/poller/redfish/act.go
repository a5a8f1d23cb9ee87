package redfish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"warren/internal/retry"
	"warren/programs/poller/internal/server"
)

const (
	resetAction = `Actions.\#ComputerSystem\.Reset`
	// maxOffSeconds is how long a reset waits for a server to be off before it switches it on
	// again.
	maxOffSeconds = 30
)

// Act implements kind.Actor.
func (p *prober) Act(ctx context.Context, action string) (string, error) {
	v := p.newVisit()
	defer v.end(ctx)
	systems, err := v.systems(ctx)
	if err != nil {
		return "", err
	}
	if len(systems) > 1 {
		return "", fmt.Errorf("the controller has %d systems, so nothing was sent; end the source's target with the path of one, as in %s", len(systems), linkOf(systems[0]))
	}
	system := systems[0]
	power := powerOf(system)
	switch {
	case action == server.Reset && power == "off":
		return "", server.ErrOff
	case action == server.Shutdown && power == "off": // a button would switch it on
		return server.AlreadyDone(action, power), nil
	case text(system, "PowerState") == "PoweringOff":
		power = ""
	}
	allowed := v.resetTypes(ctx, system)
	types := map[string][]string{
		server.On: {"On", "ForceOn"}, server.Off: {"ForceOff"}, server.Reset: {"ForceRestart", "PowerCycle"}, server.Shutdown: {"GracefulShutdown"},
	}[action]
	buttonFits := (action == server.On && power == "off") || (action == server.Shutdown && power == "on")
	if buttonFits { // the button toggles the power
		types = append(types, "PushPowerButton")
	}
	sent, err := v.reset(ctx, system, types, allowed)
	switch {
	case err == nil:
		return server.Sent(action, power, sent), nil
	case server.AlreadyDone(action, power) != "":
		return server.AlreadyDone(action, power), nil
	case action == server.Reset && errors.Is(err, errUnsupported):
		return v.offAndOn(ctx, system, allowed)
	}
	return "", err
}

// resetTypes returns the reset types that a system allows, or none if it does not say.
func (v *visit) resetTypes(ctx context.Context, system gjson.Result) (allowed []string) {
	action := system.Get(resetAction)
	listed := action.Get(`ResetType\@Redfish\.AllowableValues`)
	if path := text(action, `\@Redfish\.ActionInfo`); !listed.IsArray() && path != "" {
		info, _ := v.get(ctx, path) // without it, the usual types are tried
		listed = info.Get(`Parameters.#(Name=="ResetType").AllowableValues`)
	}
	for _, resetType := range listed.Array() {
		allowed = append(allowed, resetType.String())
	}
	return allowed
}

var errUnsupported = errors.New("the controller does not take the reset type")

// reset sends the first of types that is allowed, and returns a phrase that names it. It tries the
// next type only if the controller lists no allowed types and rejects one as a bad request.
func (v *visit) reset(ctx context.Context, system gjson.Result, types, allowed []string) (sent string, _ error) {
	target := cmp.Or(text(system.Get(resetAction), "target"), strings.TrimSuffix(linkOf(system), "/")+"/Actions/ComputerSystem.Reset")
	explanation := ""
	for _, resetType := range types {
		if len(allowed) > 0 && !slices.Contains(allowed, resetType) {
			continue
		}
		sent = "the Redfish reset type " + resetType
		_, _, err := v.request(ctx, http.MethodPost, target, map[string]string{"ResetType": resetType})
		refusal, refused := errors.AsType[*statusError](err)
		switch {
		case err == nil || errors.As(err, new(notSentError)):
			return sent, err
		case !refused:
			return sent, server.Unconfirmed(sent, err)
		case refusal.message != "":
			explanation = ": " + refusal.message
		}
		if refusal.status != http.StatusBadRequest || len(allowed) > 0 {
			return sent, fmt.Errorf("the controller answers %s with %d %s%s", sent, refusal.status, http.StatusText(refusal.status), explanation)
		}
	}
	return "", fmt.Errorf("%w %s%s", errUnsupported, strings.Join(types, " or "), explanation)
}

// offAndOn resets a server by switching it off and on, for controllers that have only a graceful
// reset.
func (v *visit) offAndOn(ctx context.Context, system gjson.Result, allowed []string) (string, error) {
	off, err := v.reset(ctx, system, []string{"ForceOff"}, allowed)
	if err != nil {
		return "", err
	}
	for range maxOffSeconds {
		now, _ := v.follow(ctx, system)
		if powerOf(now) == "off" || !retry.Pause(ctx, time.Second) {
			break
		}
	}
	on, err := v.reset(ctx, system, []string{"On", "ForceOn"}, allowed)
	if err != nil {
		return "", fmt.Errorf("the server was switched off, and may still be off: %w", err)
	}
	return server.Sent(server.Reset, "", off+", and then "+on), nil
}
