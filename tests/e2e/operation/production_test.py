"""The commands of docs/production.md and recipes.md do what those pages say."""

import concurrent.futures
import re
import unittest

from guide import ON_A_NODE, PAGE, RECIPES, SETTLE, STEPS, follow


class Production(unittest.TestCase):
    def test_production_guide_stays_within_its_word_limit(self) -> None:
        self.assertLessEqual(len(PAGE.split()), 1200)

    def test_production_guide_passes_doctor_and_produces_a_restorable_backup(self) -> None:
        targets = " ".join(f"https://{each}/metrics" for each in re.findall(r'"(\S+:9121)"', PAGE))
        done = follow(list(STEPS), f"""
            curl -sS --cacert node/ca.crt {targets} | grep ^cloakroom_last_backup_time
            export REDISCLI_AUTH=$(cat shop.password)
            cloakroom-cli $CONNECT --user shop USER.FIND shop email ana@example.org
            cloakroom-cli $CONNECT --user shop -p 7379 CLUSTER SLOTS
            cloakroom-cli $CONNECT --user shop MULTI
            cloakroom-cli $CONNECT --user shop CLUSTER SET REPLICAS 1 && exit 1
            cloakroom-cli $CONNECT --user shop SESSION.REVOKEALL shop && exit 1
            sed -i /REDISCLI_AUTH/d $ROOT/etc/default/cloakroom-backup
            ! systemctl start cloakroom-backup.service""")
        self.assertEqual(done.returncode, 0, done.stdout)
        before, drill = done.stdout.split("\n0 findings on 3 nodes\n")
        self.assertIn(re.findall(r"^handle\n(.*)", before, re.M)[0], drill)
        self.assertEqual(len(re.findall("last_backup_time_seconds [1-9]", drill)), 3, drill)

    def test_doctor_only_misses_a_replica_after_the_steps_for_a_single_server(self) -> None:
        done = follow(list(STEPS)[:list(STEPS).index("Cluster")], "\n".join((
            "cp node/* $ROOT/etc/cloakroom/", STEPS["Cluster"][1],
            "until cloakroom-cli $CONNECT PING; do sleep 0.1; done", "PROXY=$CONNECT",
            *STEPS["Accounts"], *STEPS["Backups"], "cloakroom-cli $CONNECT CONFIG REWRITE",
            "grep -q '^user shop' $ROOT/etc/cloakroom/cloakroom.conf", *STEPS["Doctor"])))
        self.assertRegex(done.stdout, r"(?s)\ncluster: This server has no replica.*\n1 finding on")

    def test_doctor_detects_each_skipped_step_of_the_production_guide(self) -> None:
        cases = {step.lower(): [each for each in STEPS if each not in (step, "One address")]
                 for step in ("TLS", "Monitoring", "Accounts", "Backups")}
        cases["unchecked"] = [*list(STEPS)[:list(STEPS).index("Cluster")], "Doctor"]
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            for check, done in zip(cases, pool.map(follow, cases.values())):
                with self.subTest(check):
                    found = re.findall(r"^(\w+): .*\n  nodes: .*\n  remedy: .", done.stdout, re.M)
                    self.assertEqual((done.returncode, found), (1, [check]), done.stdout)


class Recipes(unittest.TestCase):
    def run_after_production(self, script: str) -> str:
        steps = list(STEPS)[:list(STEPS).index("Doctor")]
        done = follow(steps, "".join(RECIPES["# Recipes"]) + script)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def test_maintenance_recipes_work_and_pass_doctor(self) -> None:
        recipes = dict(RECIPES)
        del recipes["# Recipes"]
        *before_start, after_start, proxy = recipes["Replace a node"]
        recipes["Replace a node"] = [
            *before_start, f"(ADDRESS=$ADDED ROOT=$TOP/$ADDED\n{ON_A_NODE})\n", after_start, proxy]
        script = """
            cp -r . ../before
            for id in 1 2 12; do
              cloakroom-cli $CONNECT USER.CREATE shop $id FIELDS 1 email $id@example.org
            done
            for id in 2 12; do cloakroom-cli $CONNECT FRIEND.ADD shop 1 $id; done
            systemctl start cloakroom-backup.service
            for id in 2 12; do cloakroom-cli $CONNECT users erase shop $id --yes; done
            """
        for blocks in recipes.values():
            script += "".join(blocks) + SETTLE + "cloakroom-cli $CONNECT doctor\n"
        printed = self.run_after_production(script + """
            for node in $NODES; do
              REDISCLI_AUTH=$(cat ../before/admin.password) cloakroom-cli $CONNECT -h $node PING &&
                exit 1
              cloakroom-cli -h $node --tls --cacert ../before/node/ca.crt PING && exit 1
              grep -Ff ../before/node/cluster-secret $TOP/$node/etc/cloakroom/* && exit 1
            done
            grep 'Shard 1 was created' $TOP/*/var/log/cloakroom/* && exit 1
            cloakroom-cli $CONNECT cluster status | grep $OLD && exit 1
            for id in 2 12; do
              echo "$id: $(cloakroom-cli $CONNECT USER.ID shop email $id@example.org)" \\
                "$(cloakroom-cli $CONNECT FRIEND.CHECK shop 1 $id)"
            done""")
        self.assertEqual(printed.count("\n0 findings on 3 nodes\n"), len(recipes), printed)
        self.assertIn("\n2: 2 friends\n12:  none\n", printed)

    # The administrator's shell has no `set -e`.
    def test_maintenance_recipes_abort_when_a_node_is_unreachable(self) -> None:
        script = """
            set +e
            scp() { echo "unreachable"; false; }
            secret=$(cat node/cluster-secret)
            """
        for name in ("Rotate the cluster secret", "Renew the certificate",
                     "Replace the certificate authority", "Change the administrator's password"):
            script += RECIPES[name][0] + "[ $? != 0 ] || exit 1\n"
        self.run_after_production(script + """
            set -e
            [ "$secret" = "$(cat node/cluster-secret)" ]
            cloakroom-cli $CONNECT PING
            REDISCLI_AUTH=$(cat admin.password) cloakroom-cli $CONNECT PING""")


if __name__ == "__main__":
    unittest.main()
