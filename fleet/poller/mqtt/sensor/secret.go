package sensor

import "strings"

// NamesSecret tells whether a name is that of a password or a PIN code, such as last_used_pin_code.
// Only Home Assistant's texts can be marked as one. A pin alone is more often a connector's.
func NamesSecret(name string) bool {
	for _, ending := range [...]string{"password", "passphrase", "passcode", "pincode", "pin_code"} {
		if len(name) >= len(ending) && strings.EqualFold(name[len(name)-len(ending):], ending) {
			return true
		}
	}
	return false
}

// hides tells whether the setting with this control is secret. A switch or a choice is no password.
func (c *Control) hides(name string) bool {
	return c.Secret || c.Kind != Boolean && len(c.Choices) == 0 && NamesSecret(name)
}
