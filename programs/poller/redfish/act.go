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
	// resetAction is the gjson path of a system's reset action, which also switches the power.
	resetAction = `Actions.\#ComputerSystem\.Reset`
	// maxOffSeconds is how long switchOffAndOn waits for the server to be off before it switches
	// the server on again.
	maxOffSeconds = 30
)

// Act implements kind.Actor. It switches the server's power.
func (p *prober) Act(ctx context.Context, action string) (string, error) {
	c := p.newConnection()
	defer c.close(ctx)

	systems, err := c.readSystems(ctx)
	if err != nil {
		return "", err
	}
	if len(systems) > 1 {
		return "", fmt.Errorf("the controller has %d systems, so nothing was sent; end the source's target with the path of one, as in %s", len(systems), linkOf(systems[0]))
	}

	system := systems[0]
	power := powerStateOf(system)
	switch {
	case action == server.Reset && power == "off":
		return "", server.ErrOff
	case action == server.Shutdown && power == "off": // sending PushPowerButton would switch the server on
		return server.AlreadyDone(action, power), nil
	// A server that is just switching off counts as neither on nor off.
	case textAt(system, "PowerState") == "PoweringOff":
		power = ""
	}

	allowed := c.allowedResetTypes(ctx, system)
	// Choose the reset types that carry out the action, the best one first.
	resetTypes := map[string][]string{
		server.On: {"On", "ForceOn"}, server.Off: {"ForceOff"}, server.Reset: {"ForceRestart", "PowerCycle"}, server.Shutdown: {"GracefulShutdown"},
	}[action]
	// PushPowerButton toggles the power, so it is an option only if the current state is known.
	buttonFits := (action == server.On && power == "off") || (action == server.Shutdown && power == "on")
	if buttonFits {
		resetTypes = append(resetTypes, "PushPowerButton")
	}

	command, err := c.sendReset(ctx, system, resetTypes, allowed)
	switch {
	case err == nil:
		return server.DescribeSent(action, power, command), nil
	// The failure does not matter, since the server was in the wanted state already.
	case server.AlreadyDone(action, power) != "":
		return server.AlreadyDone(action, power), nil
	case action == server.Reset && errors.Is(err, errUnsupported):
		return c.switchOffAndOn(ctx, system, allowed)
	}
	return "", err
}

// allowedResetTypes returns the reset types that a system allows, or nil if the system does not
// list them.
func (c *connection) allowedResetTypes(ctx context.Context, system gjson.Result) (allowed []string) {
	action := system.Get(resetAction)
	listed := action.Get(`ResetType\@Redfish\.AllowableValues`)
	if path := textAt(action, `\@Redfish\.ActionInfo`); !listed.IsArray() && path != "" {
		info, _ := c.getResource(ctx, path) // after an error, the usual types are tried
		listed = info.Get(`Parameters.#(Name=="ResetType").AllowableValues`)
	}

	for _, resetType := range listed.Array() {
		allowed = append(allowed, resetType.String())
	}
	return allowed
}

var errUnsupported = errors.New("the controller does not take the reset type")

// sendReset sends the first of resetTypes that is allowed, and returns a phrase that names the
// command. If allowed is empty, every type may be tried: sendReset then moves on to the next type
// whenever the controller rejects one as a bad request.
func (c *connection) sendReset(ctx context.Context, system gjson.Result, resetTypes, allowed []string) (command string, _ error) {
	target := cmp.Or(textAt(system.Get(resetAction), "target"), strings.TrimSuffix(linkOf(system), "/")+"/Actions/ComputerSystem.Reset")
	explanation := ""
	for _, resetType := range resetTypes {
		if len(allowed) > 0 && !slices.Contains(allowed, resetType) {
			continue
		}

		command = "the Redfish reset type " + resetType
		_, _, err := c.sendRequest(ctx, http.MethodPost, target, map[string]string{"ResetType": resetType})
		refusal, refused := errors.AsType[*statusError](err)
		switch {
		case err == nil || errors.As(err, new(notSentError)):
			return command, err
		case !refused:
			return command, server.UnconfirmedError(command, err)
		case refusal.message != "":
			explanation = ": " + refusal.message
		}
		if refusal.status != http.StatusBadRequest || len(allowed) > 0 {
			return command, fmt.Errorf("the controller answers %s with %d %s%s", command, refusal.status, http.StatusText(refusal.status), explanation)
		}
	}

	return "", fmt.Errorf("%w %s%s", errUnsupported, strings.Join(resetTypes, " or "), explanation)
}

// switchOffAndOn resets a server by switching it off and on, for controllers that offer only a
// graceful reset.
func (c *connection) switchOffAndOn(ctx context.Context, system gjson.Result, allowed []string) (string, error) {
	offCommand, err := c.sendReset(ctx, system, []string{"ForceOff"}, allowed)
	if err != nil {
		return "", err
	}

	for range maxOffSeconds {
		current, _ := c.followLink(ctx, system)
		if powerStateOf(current) == "off" || !retry.Pause(ctx, time.Second) {
			break
		}
	}

	onCommand, err := c.sendReset(ctx, system, []string{"On", "ForceOn"}, allowed)
	if err != nil {
		return "", fmt.Errorf("the server was switched off, and may still be off: %w", err)
	}
	return server.DescribeSent(server.Reset, "", offCommand+", and then "+onCommand), nil
}
