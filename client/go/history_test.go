package cloakroom_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	cloakroom "cloakroom.example/cloakroom.git/client/go"
)

func TestLabelMayUseTheSessionAndItsFailureCostsOnlyTheLabel(t *testing.T) {
	long := "a" + strings.Repeat("ä", 150)
	site := start(t, cloakroom.Options{Label: func(ctx context.Context, _ string) (string, error) {
		email, _ := cloakroom.Get[string](cloakroom.From(ctx), "email")
		if email == "panic" {
			panic("no database")
		}
		return email, map[string]error{"error": errors.New("no database")}[email]
	}})
	for email, want := range map[string]string{"ana@example.org": "ana@example.org", long: long[:199], "error": "", "panic": ""} {
		site.do("TEST.RESET")
		cookie := site.after(nil, func(s *cloakroom.Session, ctx context.Context) error {
			s.Set("email", email)
			return s.Login(ctx, "ana")
		})
		cookie = site.after(cookie, (*cloakroom.Session).Reauth)
		equal(t, []any{site.sees(cookie), site.devices()[0].Meta["user_label"]}, []any{[]string{"ana", "email"}, want})
	}
}

func TestHistoryTellsThatALoginHasReplacedAnother(t *testing.T) {
	site := start(t, cloakroom.Options{})
	site.do("SESSION.POLICY", "shop", "SET", "history", 60)
	site.after(site.login(nil), func(s *cloakroom.Session, ctx context.Context) error { return s.Login(ctx, "bob") })
	ended, _ := site.EndedDevices(t.Context(), "ana")
	equal(t, []any{ended[0].Reason, ended[0].Detail}, []any{"logout", "replaced by a login"})
	equal(t, []bool{ended[0].Ended.Equal(ended[0].End), ended[0].Deadline.IsZero()}, []bool{true, true})
}

func TestDeviceHasTheAddressesThatAnotherServiceRecords(t *testing.T) {
	site := start(t, cloakroom.Options{})
	cookie := site.login(nil)
	site.do("SESSION.GET", cookie.Value, "FROM", "192.0.2.7")
	device := site.devices()[0]
	equal(t, []bool{device.Addresses["192.0.2.7"].IsZero(), device.Bound, device.Deadline.Equal(device.End)},
		[]bool{false, false, true})
}
