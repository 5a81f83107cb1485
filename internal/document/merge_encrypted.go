package document

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
)

const (
	warnEncrypted = "is encrypted, and may not decrypt after this merge or conversion; " +
		"give it a name that no other layer has, and read it by key or in a tree, without a format"
	warnEncryptedWhole = "replaces the earlier sources whole, because encrypted files can't be merged; put all that it needs into it"
)

// sopsMAC matches the checksum that SOPS adds to JSON, YAML, dotenv and INI.
var sopsMAC = regexp.MustCompile(`mac"? *[:=] *["']?ENC\[AES256_GCM,`)

// sopsSection matches the start of SOPS's metadata. It doesn't match a SOPS file that is embedded as a string in
// another file.
var sopsSection = regexp.MustCompile(`(?m)^(sops:|sops_mac=|\[sops])|"sops" *:`)

// envelopes are the headers of files that Ansible Vault, age and OpenPGP encrypt as a whole. YAML parses such a
// file as one scalar.
var envelopes = []string{"$ANSIBLE_VAULT;", "-----BEGIN AGE ENCRYPTED FILE-----", "-----BEGIN PGP MESSAGE-----"}

// IsEncrypted reports whether a value was encrypted by SOPS, Ansible Vault, age or OpenPGP. Such a file can't be
// decrypted after a change to its fields, their order or its lines.
func IsEncrypted(value []byte) bool {
	return hasEnvelope(value) || (sopsMAC.Match(value) && sopsSection.Match(value))
}

func hasEnvelope(value []byte) bool {
	return slices.ContainsFunc(envelopes, func(start string) bool { return bytes.HasPrefix(value, []byte(start)) })
}

// lastReplacesEncrypted reports whether there are several sources, all are encrypted, and the last one has the
// output format, so that it can replace the others.
func lastReplacesEncrypted(sources []Part, format Format) bool {
	if len(sources) == 1 {
		return false
	}
	if format == "" {
		format = docmodel.FormatOf(sources[0])
	}
	anyPlain := slices.ContainsFunc(sources, func(p Part) bool { return !IsEncrypted(p.Value) })
	return !anyPlain && docmodel.FormatOf(sources[len(sources)-1]) == format
}

// checkEncrypted warns of an encrypted file that a render is about to rewrite.
func (w *warnings) checkEncrypted(p Part) {
	if IsEncrypted(p.Value) {
		w.add(p.Key, warnEncrypted)
	}
}
