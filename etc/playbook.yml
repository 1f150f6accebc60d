# An example for Ansible: makes a collective of the servers in the inventory's group `collective`. Confluent must be
# installed on them, and ports 13001 to 13003 open. Their names in the inventory become the names of the members.
#
#     ansible-playbook -i INVENTORY playbook.yml -e package=PATH_OF_THE_DEB_OR_RPM [-e rpm_key=PATH_OF_THE_PUBLIC_KEY]
#
# A second run changes nothing. docs/automation.md says more.
---
- name: Install, enable and join
  hosts: collective
  become: true
  any_errors_fatal: true
  vars:
    copied: /root/{{ package | basename }}
    manager: "{{ ansible_facts.pkg_mgr | replace('dnf5', 'dnf') }}"
    installers:
      dnf: dnf --assumeyes install {{ '--setopt=localpkg_gpgcheck=1' if rpm_key is defined else '' }}
      zypper: zypper --non-interactive install {{ '' if rpm_key is defined else '--allow-unsigned-rpm' }}
    # A reinstalled first server must join the others, not invite them.
    inviter: "{{ groups.collective_members | default(groups.collective) | first }}"
  tasks:
    - name: Install the package
      tags: package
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
          register: deb

        # ansible.builtin has no module for zypper, and that for dnf overrides the server's localpkg_gpgcheck.
        - name: Install the RPM
          ansible.builtin.command: "{{ installers[manager] }} {{ copied | quote }}"
          environment:
            LC_ALL: C
          when: manager != 'apt'
          throttle: 1
          register: rpm
          changed_when: "'Nothing to do' not in rpm.stdout"

    # The package needs no reboot: it stands for your updates of the system. A reboot removes the file.
    - name: Ask for a reboot
      ansible.builtin.file:
        path: /run/reboot-required
        state: touch
        mode: "0644"
      when: deb is changed or rpm is changed

    - name: Start the agent
      ansible.builtin.systemd:
        name: collectived
        enabled: true
        state: started

    # This comes before the join, because the agent waits while confluent runs on its own.
    - name: Let confluent follow the agent
      ansible.builtin.command: /usr/bin/collective hardware enable --yes --if-needed --json
      register: enabled
      changed_when: enabled.rc == 0 and (enabled.stdout | from_json).changed
      throttle: 1

    - name: Ask whether the server is a member
      ansible.builtin.command: /usr/bin/collective show --json
      register: shown
      check_mode: false
      changed_when: false
      failed_when: false

    - name: Group the members
      ansible.builtin.group_by:
        key: collective_members
      when: shown.rc == 0 and 'leader' in shown.stdout | from_json
      changed_when: false

    - name: Ask for the name of the inviting server
      ansible.builtin.command: /usr/bin/collective status --json
      when: inventory_hostname == inviter
      register: own
      check_mode: false
      changed_when: false
      failed_when: false

    # The others get their names with the invitation.
    - name: Compare it with the inventory
      ansible.builtin.assert:
        that: (own.stdout | from_json).name == inventory_hostname
        fail_msg: Set member.name to "{{ inventory_hostname }}" in /etc/confluent/collective.conf
      when: inventory_hostname == inviter and '"name"' in own.stdout

    # The token is a secret. no_log also hides errors, so the rescue prints them.
    - name: Add the other servers
      when: inventory_hostname != inviter
      block:
        # A reinstalled server needs a token although the others still know its name.
        - name: Invite
          ansible.builtin.command: >-
            /usr/bin/collective invite {{ inventory_hostname }} --json
            {{ '--if-needed' if 'collective_members' in group_names else '' }}
          delegate_to: "{{ inviter }}"
          register: invited
          changed_when: invited.rc == 0 and (invited.stdout | from_json).changed
          throttle: 1
          no_log: true

        - name: Join
          ansible.builtin.command:
            cmd: /usr/bin/collective join {{ inviter }} -i - --if-needed --json
            stdin: "{{ (invited.stdout | from_json).token | default('\n', true) }}"
          when: invited is not skipped
          register: joined
          changed_when: joined.rc == 0 and (joined.stdout | from_json).changed
          throttle: 1
          no_log: true
      rescue:
        - name: Report the error
          ansible.builtin.fail:
            msg: "{{ ansible_failed_result.stderr | default(ansible_failed_result.msg, true) }}"

    # It would keep the other servers from their turns. Drains of administrators stay.
    - name: End the stop of an interrupted run
      ansible.builtin.command: /usr/bin/collective undrain {{ inventory_hostname }} --stop
      when:
        - "'collective_members' in group_names"
        - (shown.stdout | from_json).drains | default([]) | selectattr('member', '==', inventory_hostname)
          | map(attribute='reason', default='') | list == ['playbook']
      changed_when: true

- name: Reboot in turn
  hosts: collective
  become: true
  gather_facts: false
  serial: 1
  vars:
    time_limit: 10m
  tasks:
    # Somebody may be working on it.
    - name: Leave out a server that an administrator has drained
      ansible.builtin.meta: end_host
      when:
        - "'collective_members' in group_names"
        - (shown.stdout | from_json).drains | default([]) | selectattr('member', '==', inventory_hostname)
          | map(attribute='reason', default='') | reject('==', 'playbook') | list
          or (shown.stdout | from_json).drains | default([]) | selectattr('member', '==', inventory_hostname)
          | selectattr('drained', 'defined') | list

    - name: Check whether a reboot is due
      ansible.builtin.stat:
        path: /run/reboot-required
      register: due

    - name: Wait until the collective can spare the server and its jobs have ended, and move its nodes
      ansible.builtin.command: >-
        /usr/bin/collective drain {{ inventory_hostname }} --stop --timeout {{ time_limit }} --reason playbook
      when: due.stat.exists
      changed_when: true

    - name: Reboot
      ansible.builtin.reboot:
        reboot_timeout: 1800
      when: due.stat.exists

    - name: Let the server take nodes again
      ansible.builtin.command: /usr/bin/collective undrain {{ inventory_hostname }} --stop --if-needed --json
      when: due.stat.exists
      register: undrained
      changed_when: undrained.rc == 0 and (undrained.stdout | from_json).changed
      until: undrained.rc == 0
      retries: 150
      delay: 2

    - name: Wait until all is well
      ansible.builtin.command: /usr/bin/collective status --wait --timeout {{ time_limit }}
      when: due.stat.exists
      changed_when: false

- name: Spread the nodes
  hosts: collective
  become: true
  gather_facts: false
  tasks:
    - name: Rebalance after reboots
      ansible.builtin.command: /usr/bin/collective rebalance --json
      run_once: true
      when: ansible_play_hosts | map('extract', hostvars, 'undrained') | select('defined') | select('changed') | list
      register: rebalanced
      changed_when: rebalanced.rc == 0 and (rebalanced.stdout | from_json).changed
      # It is refused while a job such as a firmware update runs.
      until: rebalanced.rc == 0
      retries: 60
      delay: 10
