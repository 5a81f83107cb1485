package controller

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestTokenIsTheFirstOfItsSecret(t *testing.T) {
	for content, want := range map[string]string{
		"one": "one", " one \n": "one", "\n\r\none\r\ntwo\n": "one", " \n": "", "": "",
	} {
		if got := firstToken(&corev1.Secret{Data: map[string][]byte{"token": []byte(content)}}); got != want {
			t.Errorf("of %q the operator presents %q, want %q", content, got, want)
		}
	}
}
