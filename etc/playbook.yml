# An example for Ansible: makes a collective of the head nodes in the inventory's group `collective`, and the servers in
# `service_nodes`, which never lead and may be diskless. Their names in the inventory become the names of the members.
#
#     ansible-playbook -i INVENTORY playbook.yml [-e package=PATH_OF_THE_DEB_OR_RPM] [-e rpm_key=PATH_OF_THE_PUBLIC_KEY]
#
# A second run changes nothing. docs/automation.md and docs/reference/playbook.md say more.
---
# In a play of its own, a server that is switched off does not end the run for the others.
- name: Find the servers that are up
  hosts: collective:service_nodes
  become: true
  tasks:
    - name: Group them
      ansible.builtin.group_by:
        key: collective_up
      changed_when: false
      tags: always

- name: Install, enable and join
  hosts: collective:service_nodes:&collective_up
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars: &vars
    time_limit: 10m
    # How often a task may try within that time, if it waits 5 s in between.
    tries: >-
      {% set total = namespace(seconds=0) -%}
      {% for number, unit in time_limit | string | regex_findall('([0-9]+)(ms|[mhd]?)') -%}
      {% set factor = {'ms': 0.001, '': 1, 'm': 60, 'h': 3600, 'd': 86400}[unit] -%}
      {% set total.seconds = total.seconds + number | int * factor -%}
      {% endfor -%}
      {{ total.seconds | int // 5 + 1 }}
    copied: /root/{{ package | basename }}
    manager: "{{ ansible_facts.pkg_mgr | replace('dnf5', 'dnf') }}"
    installers:
      dnf: dnf --assumeyes install {{ '--setopt=localpkg_gpgcheck=1' if rpm_key is defined else '' }}
      zypper: zypper --non-interactive install {{ '' if rpm_key is defined else '--allow-unsigned-rpm' }}
    is_service_node: "{{ 'service_nodes' in group_names }}"
    heads: "{{ groups.collective | reject('in', groups.service_nodes | default([])) | list }}"
    saved_keys: /root/{{ inventory_hostname }}-keys.tar.gz
    # Files that begin like this name the steps that a new member still needs, so that a later run can finish them.
    pending: /run/collective-playbook
    # What this server has said before the join. One with a database of its own is the only member that it knows.
    own: "{{ shown.stdout | default('{}', true) | from_json }}"
    was_member: "{{ 'error' not in own and (own.active | default([]) + own.offline | default([])) | length > 0 }}"
    # What the head nodes have said. A reinstalled first one must join the others, not invite them.
    answers: "{{ asked.results | selectattr('stdout', 'defined') | selectattr('stdout', 'match', '{') | list }}"
    views: "{{ answers | map(attribute='stdout') | map('from_json') | list }}"
    member_views: "{{ views | selectattr('members.1', 'defined') | list }}"
    site: "{{ (member_views | selectattr('quorum') | list + views) | first }}"
    record: "{{ site.members | default([]) | selectattr('name', '==', inventory_hostname) | first | default({}) }}"
    paused: "{{ 'paused' in site.findings | map(attribute='id') }}"
    # What this server says while a task waits for it. Such a task has its condition in failed_when: from ansible-core 2.19 on,
    # `failed_when: false` would let it pass after its last try.
    latest: "{{ polled.stdout | default('{}', true) | from_json }}"
    warnings: "{{ latest.findings | rejectattr('silenced') | rejectattr('level', '==', 'notice') | list }}"
    ready: >-
      {{ latest.quorum | default(false)
         and not latest.findings | selectattr('member', '==', inventory_hostname)
             | selectattr('id', 'in', ['offline', 'outage', 'confluent_starting', 'bmcs_unprobed']) | list }}
  tasks:
    # The blocks with an anchor (&) run again after the reboot of a service node.
    - &install
      name: Install the package
      tags: package
      when: package is defined
      block:
        - name: Check that the package fits the platform
          ansible.builtin.assert:
            that: (package.endswith('.deb') and manager == 'apt') or (package.endswith('.rpm') and manager in installers)
            fail_msg: "{{ manager }} cannot install {{ package }}: apt takes the deb, dnf and zypper take an RPM"

        - name: Copy the package
          ansible.builtin.copy:
            src: "{{ package }}"
            dest: "{{ copied }}"
            mode: "0644"

        - name: Copy the public key
          ansible.builtin.copy:
            src: "{{ rpm_key }}"
            dest: /root/collective-key.asc
            mode: "0644"
          when: rpm_key is defined and manager != 'apt'

        - name: Trust the public key
          ansible.builtin.rpm_key:
            key: /root/collective-key.asc
          when: rpm_key is defined and manager != 'apt' and not ansible_check_mode

        # An upgrade restarts the agent, so the servers take turns.
        - name: Install the deb
          ansible.builtin.apt:
            deb: "{{ copied }}"
          when: manager == 'apt'
          throttle: 1

        # ansible.builtin has no module for zypper, and that for dnf overrides the server's localpkg_gpgcheck.
        - name: Install the RPM
          ansible.builtin.command: "{{ installers[manager] }} {{ copied | quote }}"
          environment:
            LC_ALL: C
          when: manager != 'apt'
          throttle: 1
          register: rpm
          changed_when: "'Nothing to do' not in rpm.stdout"

    - &enable
      name: Enable
      block:
        - name: Start the agent
          ansible.builtin.systemd:
            name: collectived
            enabled: true
            state: started

        - name: Ask about confluent
          ansible.builtin.command: /usr/bin/collective hardware show
          register: hardware
          check_mode: false
          changed_when: false

        # This comes before the join, because the agent waits while confluent runs on its own. A server without
        # confluent stays as it is, and so does one that an administrator has enabled with --feed.
        - name: Let confluent follow the agent
          ansible.builtin.command: /usr/bin/collective hardware enable --yes --if-needed --json
          when: "hardware.stdout is not search('^(Confluent: +not installed|Mode: +fed)$', multiline=true)"
          register: enabled
          changed_when: enabled.rc == 0 and (enabled.stdout | from_json).changed
          throttle: 1

    - &survey
      name: Find the collective
      block:
        # An agent that has just started has no quorum yet.
        - name: Ask whether the server is a member
          ansible.builtin.shell: |
            for try in $(seq 30); do
                /usr/bin/collective show | grep -qx 'Quorum: False' || break
                sleep 1
            done
            /usr/bin/collective show --json
          register: shown
          check_mode: false
          changed_when: false
          failed_when: false

        # This includes those that --limit leaves out.
        - &ask
          name: Ask the head nodes
          ansible.builtin.command: /usr/bin/collective status --json
          delegate_to: "{{ item }}"
          loop: "{{ heads }}"
          run_once: true
          ignore_unreachable: true
          # With run_once, Ansible would end the play for an unreachable host all the same.
          ignore_errors: true
          register: asked
          check_mode: false
          changed_when: false
          failed_when: false

        # A head node that does not answer may have a collective already.
        - name: Check that a head node can invite
          ansible.builtin.assert:
            that: member_views | selectattr('quorum') | list | length > 0 or (not member_views and views | length == heads | length)
            fail_msg: No head node with quorum answers. Start {{ heads | join(', ') }}, and see collective status there
          run_once: true

        # The others get their names with the invitation.
        - name: Compare the name of the inviting server with the inventory
          ansible.builtin.assert:
            that: site.name == inviter
            fail_msg: On {{ inviter }}, set member.name to "{{ inviter }}" in /etc/confluent/collective.conf
          vars:
            inviter: "{{ answers[views.index(site)].item }}"
          run_once: true

    # Tokens and keys are secrets. no_log also hides errors, so the rescue prints them.
    - &join
      name: Add the other servers
      when: inventory_hostname != site.name and not (was_member and record)
      block:
        # The keys of a deleted member may be stolen.
        - name: Read the saved keys
          ansible.builtin.shell: stat -c %Y {{ saved_keys }} && base64 -w 0 {{ saved_keys }}
          delegate_to: "{{ item }}"
          loop: "{{ answers | map(attribute='item') | list if is_service_node and record else [] }}"
          register: saved
          failed_when: false
          changed_when: false
          no_log: true

        # A head node that was off during the last run may have keys that were replaced since.
        - name: Restore the newest keys
          ansible.builtin.shell:
            cmd: base64 -d | tar -xpz -C /etc/confluent
            stdin: "{{ (copies | sort(attribute='stdout') | last).stdout_lines[1] }}"
            creates: /etc/confluent/ssh/ca
          vars:
            copies: "{{ saved.results | default([]) | selectattr('stdout_lines.1', 'defined') | list }}"
          when: copies | length > 0
          no_log: true

        - name: Note the steps after the join
          ansible.builtin.command: touch {{ pending }}.rebalance {{ pending + '.initialize' if is_service_node else '' }}
          changed_when: true

        - name: Invite
          ansible.builtin.command: >-
            /usr/bin/collective invite {{ inventory_hostname }} --json
            {{ '-n' if is_service_node or not record.eligible | default(true) else '' }}
          # Ansible evaluates this even for a task that it skips, when no head node was asked.
          delegate_to: "{{ site.name | default(inventory_hostname) }}"
          register: invited
          changed_when: true
          throttle: 1
          no_log: true

        - name: Join
          ansible.builtin.command:
            cmd: /usr/bin/collective join {{ site.name }} -i -
            stdin: "{{ (invited.stdout | from_json).token }}"
          when: invited is not skipped
          register: joined
          changed_when: true
          # After a fast boot, the server's former lease has not expired yet.
          until: "'is still active' not in joined.stderr"
          retries: "{{ tries }}"
          delay: 5
          throttle: 1
          no_log: true
      rescue:
        - name: Report the error
          ansible.builtin.fail:
            msg: "{{ ansible_failed_result.stderr | default(ansible_failed_result.msg, true) }}"

- name: Prepare the service nodes for deployment
  hosts: service_nodes:&collective_up
  become: true
  gather_facts: false
  vars: *vars
  tasks:
    - name: Ask whether the site deploys
      ansible.builtin.stat:
        path: /var/lib/confluent/public/site/confluent_uuid
      register: deploys

    - &initialize
      name: Initialize
      when: deploys.stat.exists and enabled is not skipped
      block:
        - name: Ask whether that is due
          ansible.builtin.command: test -e {{ pending }}.initialize -o ! -e /etc/confluent/ssh/ca
          register: blank
          changed_when: false
          failed_when: false

        # New SSH keys are encrypted with the master key that confluent gets after the join.
        - name: Wait until confluent has the collective's database
          ansible.builtin.command: /usr/bin/collective status --wait --timeout 0 --json
          when: blank.rc == 0
          register: polled
          changed_when: false
          failed_when: not ready
          until: polled is not failed
          retries: "{{ tries }}"
          delay: 5

        # Each server packs the site's archive anew, so they take turns. Boot images have a copy of it.
        - name: Run osdeploy initialize, and restart the web server
          ansible.builtin.shell: |
            set -e
            cd /var/lib/confluent/public
            [ -e /etc/confluent/ssh/ca ] || touch {{ pending }}.initialize {{ pending }}.new-keys
            root_key=
            if [ -e {{ pending }}.new-keys ] && ls ~root/.ssh/*.pub; then
                root_key=-u
            fi
            /opt/confluent/bin/osdeploy initialize $root_key -s -a -t -p
            for unit in httpd apache2 nginx; do
                if systemctl -q is-enabled $unit || systemctl -q is-active $unit; then
                    systemctl restart $unit
                fi
            done
            for profile in os/*; do
                if [ -e {{ pending }}.new-keys ] && [ -e "$profile/boot.img" ]; then
                    /opt/confluent/bin/osdeploy updateboot "${profile#os/}"
                fi
            done
            rm -f {{ pending }}.initialize {{ pending }}.new-keys
          when: blank.rc == 0
          changed_when: true
          throttle: 1

        - name: Pack the keys
          ansible.builtin.shell:
            cmd: set -o pipefail; tar -cz --sort=name --mtime=@1 -C /etc/confluent ssh tls | base64 -w 0
            executable: /bin/bash
          register: packed
          changed_when: false
          no_log: true

        - name: Save them on the head nodes
          ansible.builtin.shell:
            cmd: |
              set -e
              umask 077
              base64 -d >{{ saved_keys }}.new
              cmp -s {{ saved_keys }}.new {{ saved_keys }} || echo changed
              mv {{ saved_keys }}.new {{ saved_keys }}
            stdin: "{{ packed.stdout }}"
          delegate_to: "{{ item }}"
          loop: "{{ answers | map(attribute='item') | list }}"
          register: stored
          changed_when: stored.stdout == 'changed'
          no_log: true

# That run was interrupted, or has ended because the server did not work after its reboot. Drains of administrators stay.
- name: End the stop of an earlier run
  hosts: collective:service_nodes:&collective_up
  become: true
  gather_facts: false
  vars: *vars
  tasks:
    - name: Take the server back
      when: "record.stop_by | default('') is search(': playbook$') and not ansible_check_mode"
      block:
        - name: Wait until there is no warning about it
          ansible.builtin.command: /usr/bin/collective status --wait --timeout 0 --json
          vars:
            its_own: "{{ warnings | selectattr('member', '==', inventory_hostname) | rejectattr('id', '==', 'draining') | list }}"
          register: polled
          changed_when: false
          failed_when: not ready or its_own | length > 0
          until: polled is not failed
          retries: "{{ tries }}"
          delay: 5

        - &undrain
          name: Let the server take nodes again
          ansible.builtin.command: /usr/bin/collective undrain {{ inventory_hostname }} --stop --if-needed --json
          register: undrained
          changed_when: undrained.rc == 0 and (undrained.stdout | from_json).changed
          until: undrained.rc == 0
          retries: "{{ tries }}"
          delay: 5
      rescue:
        - &give_up
          name: End the run at a server that does not work
          ansible.builtin.fail:
            msg:
              - "{{ inventory_hostname }} stays drained, and no further server is rebooted."
              - "{{ warnings | map(attribute='text') | list if latest.findings is defined else ansible_failed_result.msg | default('') }}"
              - "Repair it and repeat the run, or accept it as it is: collective undrain {{ inventory_hostname }} --stop"

# An update of the system or an administrator asks for it with a file, which the reboot removes.
- name: Reboot in turn
  hosts: collective:service_nodes:&collective_up
  become: true
  gather_facts: false
  serial: 1
  vars: *vars
  tasks:
    - name: Check whether a reboot is due
      ansible.builtin.stat:
        path: /run/reboot-required
      register: due

    - name: Leave out a server that needs none
      ansible.builtin.meta: end_host
      when: not due.stat.exists or ansible_check_mode

    - name: Ask for the members
      ansible.builtin.command: /usr/bin/collective status --json
      register: listed
      changed_when: false

    # Such a server is switched off, or --limit leaves it out. Its update may be what keeps it from booting.
    - name: Check that each server has returned from its reboot
      ansible.builtin.assert:
        that: missing | length == 0
        fail_msg: "An earlier run has stopped {{ missing | join(', ') }}. Repair it, or: collective undrain MEMBER --stop"
        quiet: true
      vars:
        missing: >-
          {{ (listed.stdout | from_json).members | selectattr('stop_by', 'defined')
             | selectattr('stop_by', 'search', ': playbook$') | map(attribute='name') | list }}

    # Somebody may be working on a drained server.
    - name: Drain the server
      when: inventory_hostname not in members | selectattr('draining') | map(attribute='name')
      vars:
        members: "{{ (listed.stdout | from_json).members }}"
        working: "{{ members | selectattr('eligible') | rejectattr('stop') | rejectattr('state', '==', 'offline') | list }}"
        needed: "{{ [members | selectattr('etcd_role', '==', 'voter') | list | length // 2 + 2, 3] | max }}"
        lasting: "{{ ['paused', 'drained', 'orphaned', 'no_candidates'] + (['quorum'] if working | length < needed | int else []) }}"
        answer: "{{ turn.stdout | default('{}', true) | from_json }}"
        reasons: "{{ answer.reasons | default([]) | map(attribute='id') | list }}"
      block:
        # Ansible does the waiting. A command that waited on the server would outlive an interrupted run, and drain it later.
        # Waiting is of no use if only an administrator can remove the obstacle.
        - name: Wait until the collective can spare the server and its jobs have ended, and move its nodes
          ansible.builtin.command: &drain /usr/bin/collective drain {{ inventory_hostname }} --stop --reason playbook --json
          register: turn
          changed_when: turn.rc == 0 or 'installing' in reasons
          failed_when: turn.rc != 0 and reasons | intersect(lasting + ['installing']) | length == 0
          until: turn is not failed
          retries: "{{ tries }}"
          delay: 5

        - name: Show the warnings about the moves
          ansible.builtin.debug:
            msg: "{{ answer.warnings }}"
          when: turn is changed and 'warnings' in answer

        # It is the server's turn, so no further node boots from it. The agent gives a node up after an hour.
        - name: Spare the nodes that install from the server
          when: turn is changed and turn.rc != 0
          block:
            - name: Name them
              ansible.builtin.debug:
                msg: "{{ [answer.reasons[0].text] + answer.notes | default([]) }}"

            - name: Wait until they have finished
              ansible.builtin.command: *drain
              register: spared
              changed_when: false
              until: spared.rc == 0
              retries: 420
              delay: 10
      always:
        # A refusal may come after the nodes have moved.
        - name: End the stop of a server that is not rebooted
          ansible.builtin.command: /usr/bin/collective undrain {{ inventory_hostname }} --stop --if-needed --json
          when: turn is failed or turn is not changed or spared is failed
          register: released
          changed_when: released.rc == 0 and (released.stdout | from_json).changed
          failed_when: false

    - name: Say why the server is not rebooted
      ansible.builtin.debug:
        msg: "{{ inventory_hostname }} is NOT REBOOTED: {{ turn.stderr | default('an administrator has drained it') }}"
      when: turn is not changed

    - name: Leave it to a later run
      ansible.builtin.meta: end_host
      when: turn is not changed

    # The warnings that the stop itself causes are among these.
    - name: Note the warnings before the reboot
      ansible.builtin.command: /usr/bin/collective status --wait --timeout 0 --json
      register: before
      changed_when: false
      failed_when: before.stdout == ''

    - name: Reboot
      ansible.builtin.reboot:
        reboot_timeout: 1800

    - name: Bring a diskless service node back
      when: is_service_node
      block: [*install, *enable, *survey, *join, *initialize]

    # A server that does not work keeps its stop, so that it gets no nodes.
    - name: Take the server back
      block:
        # A fault that is known of another server is still news about this one, so the member is compared, too.
        # BMCs that it can't reach count even if that was known.
        - name: Wait until the server works, and there is no new warning
          ansible.builtin.command: /usr/bin/collective status --wait --timeout 0 --json
          vars:
            former: "{{ (before.stdout | from_json).findings }}"
            known: "{{ former | map(attribute='id') | zip(former | map(attribute='member')) | map('join', ' ') | list }}"
            found: "{{ warnings | map(attribute='id') | zip(warnings | map(attribute='member')) | map('join', ' ') | list }}"
            cut_off: "{{ 'bmcs_out_of_reach ' + inventory_hostname in found }}"
          register: polled
          changed_when: false
          failed_when: not ready or cut_off or found | difference(known) | length > 0
          until: polled is not failed
          retries: "{{ tries }}"
          delay: 5

        - *undrain
      rescue: [*give_up]

- name: Return the nodes
  hosts: collective:service_nodes:&collective_up
  become: true
  gather_facts: false
  vars: *vars
  tasks:
    - *ask

    - name: Ask whether the server has joined
      ansible.builtin.stat:
        path: "{{ pending }}.rebalance"
      register: returned

    - name: Give a new member the nodes that prefer it
      when: returned.stat.exists and not paused and not record.drained_by | default('') and not ansible_check_mode
      block:
        - name: Wait until the server can take nodes
          ansible.builtin.command: /usr/bin/collective status --wait --timeout 0 --json
          register: polled
          changed_when: false
          failed_when: not ready
          until: polled is not failed
          retries: "{{ tries }}"
          delay: 5

        # A rebalance is refused while a job such as a firmware update runs.
        - name: Move them
          ansible.builtin.shell: >-
            /usr/bin/collective rebalance collective.preferredmanager={{ inventory_hostname }} && rm {{ pending }}.rebalance
          register: moved
          changed_when: true
          until: moved.rc == 0
          retries: "{{ tries }}"
          delay: 5
          throttle: 1

    - name: Rebalance after reboots
      ansible.builtin.command: /usr/bin/collective rebalance --json
      run_once: true
      vars:
        stops: "{{ ansible_play_hosts | map('extract', hostvars) | selectattr('undrained', 'defined') | map(attribute='undrained') }}"
      when: stops | select('changed') | list | length > 0 and not paused
      register: rebalanced
      changed_when: rebalanced.rc == 0 and (rebalanced.stdout | from_json).changed
      until: rebalanced.rc == 0
      retries: "{{ tries }}"
      delay: 5
