package redact

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// placeholder stands for a credential in a message.
	placeholder = "[redacted]"
	// filePlaceholder stands for a credential that was typed in place of a file's name.
	filePlaceholder = "[redacted: expected a file's name, but this looks like its content]"
	// minSecretBytes is the length of the shortest token that a node accepts. Hiding shorter words would garble
	// messages.
	minSecretBytes = 16
)

// These patterns match the name of a flag or an environment variable.
var (
	secretSetting     = regexp.MustCompile(`(?i)(token|password|secret|secret.access.key)$`)
	secretFileSetting = regexp.MustCompile(`(?i)((token|key|identity|webhook).file|(cert|tls).key)$`)
	addressSetting    = regexp.MustCompile(`(?i)(endpoint|ops|node|probe|issuer|address)$`)
)

// These patterns match within a value.
var (
	// knownSecret matches a store token, a JWT and a private key of age.
	knownSecret     = regexp.MustCompile(`conclave_[-\w]{43}|eyJ[-\w]+\.eyJ[-\w.]+|AGE-SECRET-KEY-[-\w]+`)
	secretParameter = regexp.MustCompile(`(?i)([?&#][-\w]*(?:token|password|secret|signature|api.?key)=)[^&\s]+`)
	base64Line      = regexp.MustCompile(`[A-Za-z0-9+/=]{16,}`)
	fileExtension   = regexp.MustCompile(`\.([a-z]{2,4}|properties|token)$`)
)

// replacement is a typed text that holds a credential, and the text to print instead.
type replacement struct{ typed, shown string }

// Typed returns a replacer that hides the credentials among words. A word is an argument of the command line, or a
// setting in the form NAME=VALUE.
func Typed(words []string) *strings.Replacer {
	var found []replacement
	previousFlag := ""
	for _, word := range words {
		found = append(found, findInValue(previousFlag, word)...)
		previousFlag = ""
		name, value, hasValue := strings.Cut(word, "=")
		if hasValue {
			found = append(found, findInValue(name, value)...)
		} else if strings.HasPrefix(word, "-") {
			previousFlag = word
		}
	}
	// The replacer prefers earlier pairs, and one credential may start with another.
	slices.SortFunc(found, func(a, b replacement) int { return len(b.typed) - len(a.typed) })
	var pairs []string
	for _, r := range found {
		quoted := strconv.Quote(r.typed)
		pairs = append(pairs, r.typed, r.shown, quoted[1:len(quoted)-1], r.shown)
	}
	return strings.NewReplacer(pairs...)
}

// findInValue returns the credentials in the value of a setting. The name is empty for a positional argument.
func findInValue(name, value string) []replacement {
	value = strings.TrimSpace(value)
	secrets := knownSecret.FindAllString(value, -1)
	if strings.Contains(value, "PRIVATE KEY-----") {
		secrets = append(secrets, base64Line.FindAllString(value, -1)...)
	}
	replacesFile := secretFileSetting.MatchString(name) && !LooksLikePath(value)
	if len(value) >= minSecretBytes && replacesFile {
		return []replacement{{value, filePlaceholder}}
	}
	if len(value) >= minSecretBytes && secretSetting.MatchString(name) {
		secrets = append(secrets, value)
	}
	found := findInURLs(name, value)
	for _, secret := range secrets {
		found = append(found, replacement{secret, placeholder})
	}
	return found
}

// findInURLs returns the users, passwords and secret parameters of the URLs in a value. It doesn't use url.Parse,
// because the URLs that messages quote are mostly invalid.
func findInURLs(name, value string) (found []replacement) {
	for _, match := range secretParameter.FindAllStringSubmatch(value, -1) {
		found = append(found, replacement{match[0], match[1] + placeholder})
	}
	addresses := strings.Split(value, "://")
	if !addressSetting.MatchString(name) {
		// Only an address may lack its scheme. Elsewhere, user:alice@example.org names a person.
		addresses = addresses[1:]
	}
	for _, address := range addresses {
		end := strings.LastIndexByte(address, '@')
		if end <= 0 {
			continue
		}
		userInfo := address[:end]
		user, _, _ := strings.Cut(userInfo, ":")
		if strings.Contains(user, "/") {
			continue // The @ is in the URL's path.
		}
		found = append(found, replacement{userInfo + "@", placeholder + "@"})
		// A parser may end the address within the password, and quote only the start.
		password := userInfo[len(user):]
		cut := strings.IndexAny(password, ",/?#")
		if cut > 1 {
			found = append(found, replacement{password[:cut] + `"`, ":" + placeholder + `"`})
		}
	}
	return found
}

// LooksLikePath reports whether a text is probably the name of a file, and not a secret that was typed in its place.
func LooksLikePath(text string) bool {
	if exists(text) || fileExtension.MatchString(text) {
		return true
	}
	path := filepath.ToSlash(text)
	if !strings.Contains(path, "/") || strings.Contains(path, "://") {
		return false
	}
	// Base64 has slashes too. But it has capital letters, and doesn't start with a folder that exists.
	topFolderEnd := strings.IndexByte(path[1:], '/') + 1
	return path == strings.ToLower(path) || exists(path[:topFolderEnd])
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
