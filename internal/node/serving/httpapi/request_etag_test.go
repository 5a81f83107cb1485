package httpapi_test

import "testing"

func TestABadEntityTagIsShownAsSent(t *testing.T) {
	a := newAPI(t, nil)
	for tag, says := range map[string]string{`7`: `: 7 is not`, `"7`: `: \"7 lacks`, `,`: "is empty"} {
		a.do(getOf("/v1/kv/pay/a", "If-Match: "+tag)).wantText(t, says)
	}
}
