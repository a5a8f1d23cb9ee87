package sensor

import "strings"

// IsSecretName reports whether a name suggests a password or a PIN code, such as
// last_used_pin_code. Secrets have to be recognised by name, since only Home Assistant can mark a
// text as a password. "pin" alone does not count, since it more often means a connector's pin.
func IsSecretName(name string) bool {
	for _, ending := range [...]string{"password", "passphrase", "passcode", "pincode", "pin_code"} {
		if len(name) >= len(ending) && strings.EqualFold(name[len(name)-len(ending):], ending) {
			return true
		}
	}
	return false
}

// isSecret reports whether the setting with this control and name is secret. A boolean, or a
// setting with fixed choices, is secret only if the sensor marks it so, whatever its name.
func (c *Control) isSecret(name string) bool {
	takesAnyValue := c.Kind != Boolean && len(c.Choices) == 0
	return c.Secret || (takesAnyValue && IsSecretName(name))
}
