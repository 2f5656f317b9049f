# The modules that keep their data in Mnesia. Passwords are stored as in Debian's settings.
hosts: [localhost]
listen: []
acme:
  auto: false
auth_password_format: scram

modules:
  mod_admin_extra: {}
  mod_caps: {}
  mod_disco: {}
  mod_last: {}
  mod_mam:
    default: always
  mod_muc: {}
  mod_muc_admin: {}
  mod_offline: {}
  mod_privacy: {}
  mod_private: {}
  mod_pubsub:
    plugins: [flat, pep]
  mod_roster:
    versioning: true
    store_current_id: true
  mod_shared_roster: {}
  mod_vcard:
    search: true
