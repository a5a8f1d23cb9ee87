package receivers

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Hide replaces the secrets of a valid file by placeholders. It returns the texts to seal, by the
// names in their placeholders. A name is an HMAC, under key, of the secret and its destination.
// Applying the same file again therefore changes no placeholder, and nobody without the key can use
// a name to test a guess.
//
// People often leave old secrets in comments, so Hide also redacts each comment that may hold a
// secret. redacted is the number of those comments.
func (f *File) Hide(key []byte) (secrets map[string][]byte, redacted int) {
	f.expandAliases()
	secrets = map[string][]byte{}

	// sensitive collects the secrets, and their words that the placeholders do not show.
	var sensitive []string
	for _, s := range f.secretSlots() {
		secret := s.node.Value
		// Skip a value that is already hidden, or has nothing to hide.
		if placeholderPattern.MatchString(secret) || !strings.Contains(s.maskSecret(secret, Hidden), Hidden) {
			continue
		}

		text, _ := json.Marshal(secretDocument{s.destination(), secret}) // strings always encode
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte("warren/receiver-secret/v1\x00"))
		mac.Write(text)
		name := hex.EncodeToString(mac.Sum(nil)[:6])
		secrets[name] = text

		s.node.Value = s.maskSecret(secret, "<hidden:"+name+">")
		s.node.Tag = "!!str"
		s.node.Style = 0
		if s.node.LineComment != "" && s.node.LineComment != "# "+Hidden {
			s.node.LineComment = "# " + Hidden
			redacted++
		}

		sensitive = append(sensitive, secret)
		sensitive = append(sensitive, slices.DeleteFunc(secretWord.FindAllString(secret, -1), func(w string) bool { return strings.Contains(s.node.Value, w) })...)
	}

	return secrets, redacted + redactComments(f.document, sensitive)
}

var (
	// secretWord matches a part of a secret that is long enough to search for in comments.
	secretWord = regexp.MustCompile(`[\pL\pN]{6,}`)
	// secretPrefix matches text that often precedes a secret in a comment.
	secretPrefix = regexp.MustCompile(`(?i)(pass(word|wort|phrase)|kennwort|secret|token|\b(pass|pwd?|key)\b)\w*|://`)
)

// redactComments redacts the comments of n and its descendants, and returns the number of lines
// that it has changed. It cuts each line before the first of the given secrets, or after a word
// such as "password".
func redactComments(n *yaml.Node, secrets []string) (redacted int) {
	for _, comment := range []*string{&n.HeadComment, &n.LineComment, &n.FootComment} {
		lines := strings.Split(*comment, "\n")
		for i, line := range lines {
			end := len(line)
			if match := secretPrefix.FindStringIndex(line); match != nil && strings.Trim(line[match[1]:], " .:") != "" {
				end = match[1]
			}
			for _, secret := range secrets {
				if at := strings.Index(line, secret); at >= 0 {
					// At least the comment's first character, its "#", stays.
					end = min(end, max(at, 1))
				}
			}

			if rest := strings.TrimSpace(line[end:]); rest != "" && rest != Hidden {
				lines[i] = strings.TrimSpace(line[:end]) + " " + Hidden
				redacted++
			}
		}
		*comment = strings.Join(lines, "\n")
	}

	for _, child := range n.Content {
		redacted += redactComments(child, secrets)
	}
	return redacted
}
