"""Follows docs/frameworks/go.md in empty projects. The modules come from this repository's last
commit by its git URL, and their dependencies from the module cache, so no network is needed.
Also runs the tests in libraries/, and the example for gin, with the modules of this folder."""

import os
import pathlib
import re
import subprocess
import sys
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

import servers  # noqa: E402
from framework_pages_test import PageCase, blocks, section  # noqa: E402
from places import Shards  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
MODULE = "cloakroom.example/cloakroom.git/client/go"
DROP_IN = """package main
import ("net/http"; "net/http/httptest"; "os"; "github.com/redis/go-redis/v9"; %s)
func main() {
    client, mux := redis.NewClient(&redis.Options{Addr: os.Args[1]}), http.NewServeMux()
    %s
    mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { %s })
    handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
}"""
# Prints the session of a visitor's cookie, and then both cookies' sessions after a login.
GIN = """package main
import ("fmt"; "net/http"; "net/http/httptest"; "os"; "github.com/redis/go-redis/v9"; "%s"
    "github.com/gin-contrib/sessions"; "github.com/gin-gonic/gin")
func main() {
    gin.SetMode(gin.ReleaseMode)
    client, router := redis.NewClient(&redis.Options{Addr: os.Args[1]}), gin.New()
    mux := router
    %s
    router.POST("/cart", func(c *gin.Context) {
        sessions.Default(c).Set("cart", 3); sessions.Default(c).Save() })
    router.POST("/show", func(c *gin.Context) {
        fmt.Println(sessions.Default(c).Get("cart"), sessions.Default(c).Get("userID")) })
    post := func(path, cookie string) string {
        w, r := httptest.NewRecorder(), httptest.NewRequest("POST", path, nil)
        r.Header.Set("Cookie", cookie)
        handler.ServeHTTP(w, r)
        return w.Header().Get("Set-Cookie")
    }
    planted := post("/cart", "")
    post("/show", planted)
    post("/show", post("/login", planted))
    post("/show", planted)
}"""

# Serves the examples for impersonation, passive requests and labels, and prints what they do.
FEATURES = """package main
import ("context"; "encoding/json"; "fmt"; "net/http"; "net/http/httptest"; "os"; "time"
    "github.com/redis/go-redis/v9"; cloakroom "%s")
func isEmployee(user string) bool { return user == "sam" }
func emailOf(_ context.Context, user string) (string, error) { return user + "@example.org", nil }
func done(_ http.ResponseWriter, err error) { if err != nil { panic(err) } }
func main() {
    client, mux := redis.NewClient(&redis.Options{Addr: os.Args[1]}), http.NewServeMux()
    ctx, options := context.Background(), cloakroom.Options{Namespace: "shop", Lifetime: time.Hour}
    var sessions *cloakroom.Manager
    %s
    sessions = cloakroom.New(client, options)
    mux.HandleFunc("POST /login", func(w http.ResponseWriter, r *http.Request) {
        done(w, cloakroom.From(r.Context()).Login(r.Context(), "sam")) })
    cookie := ""
    send := func(method, path string) string {
        w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, nil)
        r.Header.Set("Cookie", cookie)
        sessions.Handler(mux).ServeHTTP(w, r)
        if sent := w.Header().Get("Set-Cookie"); sent != "" { cookie = sent }
        return w.Body.String()
    }
    client.Do(ctx, "SESSION.POLICY", "shop", "SET", "history", "1d")
    send("POST", "/login"); cookie = ""; send("POST", "/login"); send("POST", "/password")
    ended, _ := sessions.EndedDevices(ctx, "sam")
    fmt.Println(ended[0].Meta["user_label"], ended[0].Detail)
    for _, path := range []string{"/impersonate/ana", "/unimpersonate"} {
        send("POST", path)
        devices, _ := sessions.Devices(ctx, "sam")
        fmt.Println("as", devices[0].ActingAs)
    }
    for range 2 {
        client.Do(ctx, "TEST.ADVANCE", 2000000)
        fmt.Print(send("GET", "/session/ends"))
    }
}"""


def go(*args: str) -> str:
    return subprocess.check_output(["go", *args], text=True).strip()


class Install(PageCase):
    @classmethod
    def setUpClass(cls) -> None:
        go("-C", str(servers.ROOT / "client/go"), "mod", "download")
        cls.proxy = pathlib.Path(go("env", "GOMODCACHE"), "cache/download").as_uri()

    def setUp(self) -> None:
        super().setUp()
        home = self.folder.parent
        self.enterContext(mock.patch.dict(os.environ, {
            "REPOSITORY": servers.ROOT.as_uri(), "GIT_CONFIG_GLOBAL": str(home / "gitconfig"),
            "GOPROXY": self.proxy, "GOSUMDB": "off", "GOPRIVATE": "cloakroom.example",
            "GIT_ALLOW_PROTOCOL": "file:https",  # git turns the https URL into that of the file
            "CLOAKROOM_SERVER": str(servers.BUILD / "cloakroom-server")}))

    def test_example_installs_without_other_libraries_and_passes_its_test(self) -> None:
        self.follow(section("go.md"))
        self.check_with_curl()
        self.write("main_test.go", blocks(section("go.md", "Testing"))[0])
        self.execute_in_project("go", "test")
        self.assertNotRegex(self.execute_in_project("go", "mod", "graph"), "scs|gorilla")

    def test_example_works_with_the_cluster_client(self) -> None:
        shards = self.enterContext(Shards())
        addresses = [f"127.0.0.1:{node.client_port}" for node in shards.nodes]
        os.environ.update({f"NODE{number}": addresses[number] for number in (1, 2, 3)})
        client, = blocks(section("go.md", "A cluster"))
        client = re.sub(r'"10\.0\.0\.(\d):7379"', r'os.Getenv("NODE\1")', client)
        page = section("go.md").replace('\t"net/http"\n', '\t"net/http"\n\t"os"\n', 1)
        self.follow(re.sub(r"client := .*\n", client, page))

        def block_users() -> None:
            self.assertEqual(shards.call("SESSION.REVOKE", "shop", "ana", "ALL"), 1)
            shards.call("SESSION.BLOCK", "shop", "ana")

        # The originals look at a single server.
        with mock.patch.multiple(self, check_lifetimes=mock.DEFAULT, block_users=block_users):
            self.check_with_curl()

    def check_drop_in(self, heading: str, imports: str, before: str, login: str) -> None:
        get, set_up, *_ = blocks(section("go.md", heading))
        self.write("main.go", DROP_IN % (imports, before + set_up, login))
        setting_up = blocks(section("go.md"), "sh")[0].rpartition("go get")[0]
        self.execute_in_project("bash", "-ec", f"{setting_up}{get}"
                                f"SECRET=key go run . 127.0.0.1:{self.server.port}")
        self.assertNotIn("replace", (self.folder / "go.mod").read_text())
        client = self.server.connect()
        self.addCleanup(client.close)
        self.assertEqual(client.call("SESSION.REVOKE", "shop", "42", "ALL"), 1)

    def test_store_for_scs_installs_and_saves_a_login(self) -> None:
        self.check_drop_in("scs", f'"{MODULE}/scsstore"; "github.com/alexedwards/scs/v2"',
                           "sessionManager := scs.New()\n",
                           'sessionManager.Put(r.Context(), "userID", 42)')

    def test_store_for_gorilla_installs_and_saves_a_login(self) -> None:
        self.check_drop_in("gorilla/sessions, gin and Echo", f'"{MODULE}/gorillastore"', "",
                           's, _ := store.Get(r, "sid"); s.Values["userID"] = 42; s.Save(r, w)')


class Libraries(PageCase):
    def test_other_projects_run_unchanged(self) -> None:
        self.execute_in_project("env", f"CLOAKROOM_SERVER={servers.BUILD / 'cloakroom-server'}",
                                "go", "test", "-C", str(HERE), "-count=1", "./libraries")

    def test_example_for_gin_renews_the_id_at_a_login(self) -> None:
        example = "".join(blocks(section("go.md", "gorilla/sessions, gin and Echo"), "go"))
        self.write("main.go", GIN % (f"{MODULE}/gorillastore", example))
        output = self.execute_in_project(
            "env", "SECRET=key", "go", "run", "-C", str(HERE), str(self.folder / "main.go"),
            f"127.0.0.1:{self.server.port}")
        self.assertEqual(output.splitlines(), ["3 <nil>", "3 42", "<nil> <nil>"])

    def test_examples_for_impersonation_passive_requests_and_labels(self) -> None:
        examples = [blocks(section("go.md", heading), "go")[0]
                    for heading in ("Impersonation", "Passive requests", "Labels and reasons")]
        self.write("main.go", FEATURES % (MODULE, "".join(examples)))
        with servers.cloakroom("--test-mode", "yes") as server:
            *lines, first, second = self.execute_in_project(
                "go", "run", "-C", str(HERE), str(self.folder / "main.go"),
                f"127.0.0.1:{server.port}").splitlines()
        self.assertEqual(lines, ["sam@example.org password changed", "as ana", "as "])
        self.assertAlmostEqual(int(first), 1600, delta=120)
        self.assertEqual(second, "null")


if __name__ == "__main__":
    unittest.main()
